package serde

import (
	"testing"

	"weir/schema"
)

// TestDrafts checks values against schemas of old drafts, whose keywords have other meanings.
func TestDrafts(t *testing.T) {
	const draft4 = `{"$schema": "http://json-schema.org/draft-04/schema#", "id": "http://a.example/s",
		"properties": {"id": {"type": "string"}, "n": {"minimum": 3, "exclusiveMinimum": true}}}`
	const draft2019 = `{"$schema": "https://json-schema.org/draft/2019-09/schema",
		"$defs": {"small": {"maximum": 5}}, "properties": {"n": {"$ref": "#/$defs/small"}}}`
	const bridged = `{"definitions": {"small": {"maximum": 5}}, "properties": {"n": {"$ref": "#/$defs/small"}}}`
	const backtracking = `{"patternProperties": {"^(?!n)": {"type": "null"}}, "properties": {"n": {"enum": [4]}}}`
	const ofSchemas7 = `{"properties": {"s": {"$ref": "http://json-schema.org/draft-07/schema#"}}}`
	const ofSchemas4 = `{"$schema": "http://json-schema.org/draft-04/schema#",
		"properties": {"s": {"$ref": "http://json-schema.org/draft-04/schema#"}}}`
	for _, c := range []struct {
		text, value string
		fits        bool
	}{
		{draft4, `{"id": "a", "n": 4}`, true},
		{draft4, `{"n": 3}`, false},
		{draft4, `{"id": 5}`, false},
		{draft2019, `{"n": 5}`, true},
		{draft2019, `{"n": 6}`, false},
		{bridged, `{"n": 5}`, true},
		{bridged, `{"n": 6}`, false},
		{backtracking, `{"n": 4, "other": 1}`, true},
		{backtracking, `{"n": 5}`, false},
		{ofSchemas7, `{"s": {"type": "string", "items": {"minLength": 1}}}`, true},
		{ofSchemas7, `{"s": {"items": {"minLength": -1}}}`, false},
		{ofSchemas4, `{"s": {"id": "a", "minimum": 3, "exclusiveMinimum": true}}`, true},
		{ofSchemas4, `{"s": {"exclusiveMinimum": 3}}`, false},
	} {
		_, err := newTestCodec(t, schema.JSONSchema, c.text).Encode(1, []byte(c.value))
		if (err == nil) != c.fits {
			t.Errorf("%s\nvalue %s: %v", c.text, c.value, err)
		}
	}
}
