package serde

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/state"
)

func TestRules(t *testing.T) {
	const (
		avro = `{"type":"record","name":"P","confluent:tags":["WHOLE"],"fields":[{"name":"note","type":"string"},
			{"name":"card","type":["null","string"],"confluent:tags":["PII"]}]}`
		proto = `syntax = "proto3"; import "card.proto"; message P { string note = 1; repeated Card cards = 2; }`
		card  = `syntax = "proto3"; message Card { string card_no = 1 [json_name = "no", (confluent.field_meta).tags = "PII"]; }`
		plain = `{"properties":{"fields":{"additionalProperties":{"properties":{"a.b":{"confluent:tags":["PII"]}}}}},
			"additionalProperties":{"$ref":"#/$defs/secret"},"$defs":{"secret":{"confluent:tags":["DEFINED"]}}}`

		pii      = `"ruleSet":{"domainRules":[{"name":"r","type":"ENCRYPT","mode":"WRITEREAD","tags":["PII"]}]}`
		withCard = `{"note":"a","card":{"string":"4111"}}`
		noCard   = `{"note":"a","card":null}`
	)
	tagged := func(tag string) string { return strings.Replace(pii, "PII", tag, 1) }
	for _, c := range []struct {
		kind                  schema.Type
		contract              string
		original, value, want string // want is a part of the error or the warning
	}{
		{schema.Avro, pii, "", withCard, `rule "r" encrypts field "card"`},
		{schema.Avro, pii, "", noCard, ""},
		{schema.Avro, pii, withCard, `{"note":"edited","card":{"string":"4111"}}`, ""},
		{schema.Avro, pii, withCard, `{"note":"a","card":{"string":"4112"}}`, `field "card"`},
		{schema.Avro, tagged("OTHER"), "", withCard, ""},
		{schema.Avro, tagged("WHOLE"), "", withCard, ""},
		{schema.Avro, tagged("M") + `,"metadata":{"tags":{"**.n?te":["M"]}}`, "", noCard, `field "note"`},
		{schema.Avro, tagged("M") + `,"metadata":{"tags":{"P**":["M"]}}`, "", noCard, "encrypts the data"},
		{schema.Avro, strings.Replace(pii, "WRITEREAD", "READ", 1), "", withCard, ""},
		{schema.Avro, strings.Replace(pii, `"type"`, `"disabled":true,"type"`, 1), "", withCard, ""},
		{schema.Avro, strings.Replace(pii, `"domainRules"`, `"enableAt":"NONE","domainRules"`, 1), "", withCard, ""},
		{schema.Avro, `"ruleSet":{"domainRules":[{"name":"r","type":"encrypt"}]}`, "", noCard, "encrypts the data"},
		{schema.Avro, `"ruleSet":{"encodingRules":[{"name":"r","type":"ENCRYPT_PAYLOAD"}]}`, "", noCard, "encrypts the data"},
		{schema.Avro, `"ruleSet":{"domainRules":[{"name":"r","type":"CEL","kind":"CONDITION"}]}`, "", withCard, "may violate them: r"},
		{schema.Avro, `"ruleSet":{"migrationRules":[{"name":"r","type":"JSONATA"}]}`, "", withCard, ""},
		{schema.Protobuf, pii, "", `{"cards":[{},{"card_no":"4111"}]}`, `field "no"`},
		{schema.Protobuf, pii, "", `{"note":"a","cards":[{}]}`, ""},
		{schema.JSONSchema, pii, "", `{"fields":{"x":{"a.b":"4111","a.b":null}}}`, `field "a.b"`},
		{schema.JSONSchema, pii, "", `{"fields":{"x":{"c":1}}}`, ""},
		{schema.JSONSchema, tagged("DEFINED"), "", `{"c":1}`, "encrypts the data"},
	} {
		var v state.Version
		if err := json.Unmarshal([]byte("{"+c.contract+"}"), &v); err != nil {
			t.Fatal(err)
		}
		text := map[schema.Type]string{schema.Avro: avro, schema.Protobuf: proto, schema.JSONSchema: plain}[c.kind]
		imports := map[schema.Type][]schema.Import{schema.Protobuf: {{Name: "card.proto", Text: card}}}[c.kind]
		codec, err := NewCodec(c.kind, text, imports)
		if err != nil {
			t.Fatal(err)
		}
		var encoded [2][]byte
		for i, value := range []string{c.value, c.original} {
			if encoded[i], err = codec.Encode(1, []byte(value)); err != nil && value != "" {
				t.Fatal(err)
			}
		}
		rules := NewRules(c.kind, text, imports, v.RuleSet, v.Metadata)
		got := rules.Warning(false)
		if err := rules.Check(encoded[0], encoded[1], codec.Decode); err != nil {
			if got = err.Error(); !errors.Is(err, ErrPlaintext) || !strings.Contains(rules.Warning(true), "in plaintext") {
				t.Errorf("%s: got the error %v, and the warning %q", c.contract, err, rules.Warning(true))
			}
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s with %s: got %q, want %q", c.value, c.contract, got, c.want)
		}
	}
}

func TestTagsFollowReferences(t *testing.T) {
	const secret = `{"$anchor":"a","type":"string","confluent:tags":["PII"]}`
	imports := []schema.Import{{Name: "other.json", Text: `{"$defs":{"theirs":` + secret + `}}`}}
	for _, c := range []struct {
		ref           string
		isSpouse, all bool
	}{
		{"#/properties/ssn", true, false}, {"#/$defs/secret", true, false}, {"#/$defs/either/oneOf/1", true, false},
		{"other.json#/$defs/theirs", true, false}, {"#/$defs/either/oneOf/0", false, false}, {"#", false, false},
		{"#/$defs/loop", false, false}, {"#a", true, true},
	} {
		text := `{"properties":{"id":{},"ssn":` + secret + `,"spouse":{"$ref":"` + c.ref + `"}},
			"$defs":{"secret":` + secret + `,"either":{"oneOf":[{},` + secret + `]},"loop":{"$ref":"#/$defs/loop"}}}`
		f := findTagged(schema.JSONSchema, text, imports, nil, []string{"PII"})
		if !f.has("ssn") || f.has("spouse") != c.isSpouse || f.has("id") != c.all {
			t.Errorf("%s: got the fields %q", c.ref, f)
		}
	}
}
