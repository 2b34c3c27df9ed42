package state

import (
	"fmt"
	"sync"
	"testing"

	"weir/schema"
)

// countedWords is a format that counts how often it parses.
type countedWords struct {
	words
	parsed *int
}

func (c countedWords) Parse(text string, imports []schema.Import) (schema.Schema, error) {
	*c.parsed++
	return c.words.Parse(text, imports)
}

// TestSchemasAreComparedNotTexts looks for schemas in a subject whose texts another registry has
// written in its own way. Each text is parsed once, however many clients ask.
func TestSchemasAreComparedNotTexts(t *testing.T) {
	const versions = 500
	parsed := 0
	s := New(map[schema.Type]schema.Format{schema.Avro: countedWords{parsed: &parsed}})
	s.Identities = &sync.Map{}
	for i := range versions {
		add(t, s, Version{Subject: "a", Number: int32(i + 1), ID: int32(i + 1),
			Text: fmt.Sprintf("  w%d   x ", i)})
	}
	for i := range versions {
		v, err := s.Lookup(Version{Subject: "a", Text: fmt.Sprintf("w%d x", i)}, false, OnlyActive)
		if err != nil || v.Number != int32(i+1) {
			t.Fatalf("schema %d: got %v, %v", i, v, err)
		}
	}
	if limit := 4 * versions; parsed > limit {
		t.Errorf("%d lookups in a subject with %d versions parsed %d texts, want at most %d",
			versions, versions, parsed, limit)
	}
	got, records, err := s.Register(Version{Subject: "a", Text: "w7 x"}, false)
	if err != nil || len(records) > 0 || got.ID != 8 {
		t.Errorf("a known schema was registered again: %v, %d records, %v", got, len(records),
			err)
	}

	add(t, s, Version{Subject: "a", Number: 8, ID: 1000, Text: " y "})
	if _, err := s.Lookup(Version{Subject: "a", Text: "w7 x"}, false, OnlyActive); err == nil {
		t.Error("a schema is found whose version was replaced")
	}
}

// add applies the record of a version.
func add(t *testing.T, s *State, v Version) {
	t.Helper()
	if err := s.Apply(newRecord(schemaKey(&v), v)); err != nil {
		t.Fatal(err)
	}
}
