package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/schema"
	"weir/schema/state"
)

// ErrPlaintext is the error for a value that the schema's rules would have encrypted.
var ErrPlaintext = errors.New("Weir executes no rules and would store it in plaintext")

// Rules are the rules of a schema that serializers apply when they write. Weir executes none, so every
// writer that encodes with a registered schema must call Check and report Warning. A nil Rules has none.
type Rules struct {
	encrypting []encryptRule
	others     []string // names
	isProtobuf bool
}

type encryptRule struct {
	name   string
	fields fieldNames
}

// NewRules returns the write rules of a schema, or nil. rules and metadata can be nil. It parses the
// schema again, so callers that also read should wait for the first write.
func NewRules(kind schema.Type, text string, imports []schema.Import, rules *state.RuleSet, metadata *state.Metadata) *Rules {
	if rules == nil || rules.EnabledAt == "NONE" {
		return nil
	}
	r := &Rules{isProtobuf: kind == schema.Protobuf}
	for _, rule := range slices.Concat(rules.DomainRules, rules.EncodingRules) {
		switch ruleType := strings.ToUpper(rule.Type); {
		case rule.Disabled || rule.Mode == "READ":
		case ruleType == "ENCRYPT" && len(rule.Tags) > 0:
			if fields := findTagged(kind, text, imports, metadata, rule.Tags); len(fields) > 0 {
				r.encrypting = append(r.encrypting, encryptRule{rule.Name, fields})
			}
		case ruleType == "ENCRYPT" || ruleType == "ENCRYPT_PAYLOAD":
			r.encrypting = append(r.encrypting, encryptRule{rule.Name, allFields})
		default:
			r.others = append(r.others, rule.Name)
		}
	}
	return r
}

// Warning describes the rules that a write ignores, or returns "". It continues the name of a schema.
// Those that encrypt are included if the writer omits Check.
func (r *Rules) Warning(isUnchecked bool) string {
	if r == nil {
		return ""
	}
	var warnings []string
	for _, rule := range r.encrypting {
		if isUnchecked {
			warnings = append(warnings, fmt.Sprintf("has the ENCRYPT rule %.100q, whose fields are stored in plaintext", rule.name))
		}
	}
	if len(r.others) > 0 {
		warnings = append(warnings, fmt.Sprintf("has conditions or transformations that Weir does not execute, so records "+
			"may violate them: %.300s", strings.Join(r.others, ", ")))
	}
	return strings.Join(warnings, ". It also ")
}

// Check returns ErrPlaintext if encoded data has a value in a field that a rule encrypts. If the data
// is an edit of original, the values that it keeps pass: they are the ciphertext. decode converts either to
// the JSON of this package.
func (r *Rules) Check(data, original []byte, decode func([]byte) ([]byte, error)) error {
	if r == nil || original != nil && bytes.Equal(data, original) {
		return nil
	}
	for _, rule := range r.encrypting {
		if field, ok := r.findPlaintext(rule.fields, data, original, decode); ok {
			what := "the data"
			if field != "" {
				what = fmt.Sprintf("field %.100q", field)
			}
			return fmt.Errorf("the schema's rule %.100q encrypts %s, but %w", rule.name, what, ErrPlaintext)
		}
	}
	return nil
}

// findPlaintext returns the first of fields that has a new value. Data that it cannot inspect has one.
func (r *Rules) findPlaintext(fields fieldNames, data, original []byte, decode func([]byte) ([]byte, error)) (field string, ok bool) {
	type member struct {
		field string
		value json.Token
	}
	inspect := func(data []byte, visit func(string, json.Token)) error {
		text, err := decode(data)
		if err != nil {
			return err
		}
		d := json.NewDecoder(bytes.NewReader(text)) // tokens, because a map would hide a repeated name
		d.UseNumber()
		return fields.eachValue(d, "", fields.has(""), visit)
	}
	kept := map[member]bool{}
	if original != nil && inspect(original, func(name string, v json.Token) { kept[member{name, v}] = true }) != nil {
		return "", true
	}
	err := inspect(data, func(name string, v json.Token) {
		isUnset := v == nil || r.isProtobuf && v == ""
		if !ok && !isUnset && !kept[member{name, v}] {
			field, ok = name, true
		}
	})
	return field, ok || err != nil
}
