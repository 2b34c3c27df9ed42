package jsonschema

import "testing"

// A schema can refer to the schema of a draft, which is built in.
func TestDraftsAreKnown(t *testing.T) {
	for _, url := range []string{
		"http://json-schema.org/draft-04/schema#", "http://json-schema.org/draft-06/schema",
		"http://json-schema.org/draft-07/schema#", "https://json-schema.org/draft-07/schema#",
		"https://json-schema.org/draft/2020-12/schema", "http://json-schema.org/schema#",
		"http://json-schema.org/draft-07/schema#/definitions/nonNegativeInteger",
	} {
		s := mustParse(t, `{"properties":{"a":{"$ref":"`+url+`"}}}`)
		text := mustParse(t, `{"properties":{"a":{"type":"string"}}}`)
		if reasons := s.ExplainUnreadable(text, oldAndNew); len(reasons) == 0 {
			t.Errorf("%s accepts a text", url)
		}
	}
	for _, url := range []string{
		"http://json-schema.org/draft-05/schema#", "http://json-schema.org/draft-07/links", "http://json-schema.org/",
		"http://other.example/draft-07/schema#", "http://json-schema.org/draft-07/schema#/definitions/none",
	} {
		if s, err := (Format{}).Parse(`{"$ref":"`+url+`"}`, nil); err == nil {
			t.Errorf("%s is accepted as %s", url, s.Text())
		}
	}
}
