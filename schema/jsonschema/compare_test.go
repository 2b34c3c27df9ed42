package jsonschema

import (
	"regexp"
	"strings"
	"testing"

	"weir/schema"
)

// TestChanges checks which problems a change of a schema has. They follow the source of Confluent's
// registry 8.3.1.
func TestChanges(t *testing.T) {
	const (
		a, text    = `"properties":{"a":{"type":"string"}}`, `{"type":"string"}`
		object     = `"type":"object"`
		rest       = `"unevaluatedProperties":`
		tuple      = `"prefixItems":[{"type":"null"}],`
		restItems  = `"unevaluatedItems":`
		contains   = `"contains":{}`
		notCovered = "_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
	)
	problem := regexp.MustCompile(`[A-Z_]{5,}`)
	for _, c := range []struct{ old, now, strict, lenient string }{
		{object, a, "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{object, a + `,"required":["a"]`,
			"REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
		{object, `"properties":{"a":{"type":"string","default":""}},"required":["a"]`,
			"REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{a, `"additionalProperties":false`, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL ADDITIONAL_PROPERTIES_REMOVED", ""},
		{object, `"additionalProperties":` + text, "ADDITIONAL_PROPERTIES_NARROWED", ""},
		{`"anyOf":[{` + object + `},` + text + `]`, `"anyOf":[{` + a + `},` + text + `]`, "COMBINED_TYPE_SUBSCHEMAS_CHANGED", ""},
		{`"anyOf":[{` + rest + `{"type":"null"}}]`, a, "TYPE_CHANGED", "TYPE_CHANGED"},
		{`"anyOf":[{` + a + `}]`, rest + `{"type":"null"}`, "TYPE_CHANGED", "TYPE_CHANGED"},

		{rest + "false", a + "," + rest + "false", "", ""},
		{rest + text, a + "," + rest + text, "", ""},
		{rest + "true", a, "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{rest + `{"type":"null"}`, a, "TYPE_CHANGED PROPERTY_ADDED" + notCovered, "TYPE_CHANGED"},
		{a, rest + `{"type":"null"}`,
			"TYPE_CHANGED PROPERTY_REMOVED" + notCovered + " UNEVALUATED_PROPERTIES_NARROWED", "TYPE_CHANGED"},
		{rest + text, rest + "false", "UNEVALUATED_PROPERTIES_REMOVED", ""},
		{rest + "true", rest + text, "UNEVALUATED_PROPERTIES_NARROWED", ""},
		{rest + text, rest + `{"type":"null"}`, "TYPE_CHANGED", "TYPE_CHANGED"},
		{rest + `{"$ref":"missing.json"}`, object, "", ""}, // earlier releases stored this
		{restItems + `{"type":"null"}`, tuple + restItems + `{"type":"null"}`, "", ""},
		{tuple + restItems + text, restItems + text,
			"TYPE_CHANGED ITEM_REMOVED" + notCovered, "TYPE_CHANGED ITEM_REMOVED" + notCovered},
		{`"type":"array"`, restItems + text, "UNEVALUATED_ITEMS_NARROWED", "UNEVALUATED_ITEMS_NARROWED"},
		{`"type":"array"`, `"items":true`, "", ""},
		{`"type":"array"`, `"items":false`, "ADDITIONAL_ITEMS_REMOVED", "ADDITIONAL_ITEMS_REMOVED"},

		{contains, contains + `,"minContains":1`, "", ""},
		{contains, contains + `,"minContains":2`, "MIN_CONTAINS_INCREASED", "MIN_CONTAINS_INCREASED"},
		{contains, contains + `,"maxContains":2`, "MAX_CONTAINS_ADDED", "MAX_CONTAINS_ADDED"},
		{contains + `,"maxContains":2`, contains + `,"maxContains":"1"`, "", ""},

		{`"multipleOf":0.5`, `"multipleOf":0.50`, "", ""},
		{`"multipleOf":0.3`, `"multipleOf":0.1`, "", ""},
		{`"multipleOf":4.5`, `"multipleOf":2`, "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"},
		{`"multipleOf":1e999`, `"multipleOf":0`, "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"},
		{`"type":"string","connect.type":"bytes"`, `"type":"number","connect.type":"bytes"`, "", ""},
		{`"type":"string","connect.type":"bytes"`, `"type":"number"`, "TYPE_CHANGED", "TYPE_CHANGED"},

		{`"type":"string"`, `"$ref":"#/$defs/x","definitions":{"x":` + text + `}`, "", ""},
		{`"type":"string"`, `"$ref":"#/$defs/x","$defs":{"y":false},"definitions":{"x":` + text + `}`, "", ""},
		{`"type":"string"`, `"$ref":"#/$defs/x","$defs":{"x":` + text + `},"definitions":{"x":false}`, "", ""},
	} {
		parse := func(members string) schema.Schema {
			s, err := Format{}.Parse(`{"$schema":"https://json-schema.org/draft/2020-12/schema",`+members+"}", nil)
			if err != nil {
				t.Fatalf("%s: %v", members, err)
			}
			return s
		}
		old, now := parse(c.old), parse(c.now)
		check := func(name string, writer, reader schema.Schema, want string) {
			reasons := strings.Join(reader.ExplainUnreadable(writer, schema.Names{}), " ")
			if got := strings.Join(problem.FindAllString(reasons, -1), " "); got != want {
				t.Errorf("from %s to %s, %s: got %q, want %q", c.old, c.now, name, got, want)
			}
		}
		check("lenient reader", old, schema.Lenient.Apply(now), c.lenient)
		check("lenient writer", schema.Lenient.Apply(old), now, c.lenient)
		check("strict", old, schema.Strict.Apply(now), c.strict)
	}
}
