package state

import (
	"errors"
	"testing"

	"weir/schema"
	"weir/schema/jsonschema"
)

// withStored returns a state with a version that an earlier release has stored.
func withStored(t *testing.T, v Version) *State {
	t.Helper()
	s := New(map[schema.Type]schema.Format{schema.JSONSchema: jsonschema.Format{}})
	if err := s.Apply(newRecord(schemaKey(&v), v)); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNormalizedImportIsFound(t *testing.T) {
	const sent, stored = `{"type":"string","title":"t"}`, `{"title":"t","type":"string"}`
	s := withStored(t, Version{Subject: "a", Number: 1, ID: 7, Type: schema.JSONSchema, Text: stored})
	s.modes[""] = Import
	for _, v := range []Version{{Subject: "a"}, {Subject: "a", ID: 7}, {Subject: "b", ID: 7}} {
		v.Type, v.Text = schema.JSONSchema, sent
		if got, _, err := s.Register(v, true); err != nil || got.ID != 7 || got.Text != stored {
			t.Errorf("%+v: got %+v, %v", v, got, err)
		}
	}
}

func TestWildcardSubject(t *testing.T) {
	v := Version{Subject: "*", Number: 1, ID: 7, Type: schema.JSONSchema, Text: `{"type":"string"}`}
	s := withStored(t, v)
	v.Number, v.ID = 0, 0
	if got, _, err := s.Register(v, false); err != nil || got.ID != 7 {
		t.Errorf("the stored subject: got %+v, %v", got, err)
	}
	v.Subject = ":.other:*"
	_, _, err := s.Register(v, false)
	if e, ok := errors.AsType[*Error](err); !ok || e.Code != codeInvalidSubject {
		t.Errorf("a new subject: got %v", err)
	}
}
