package state

import (
	"slices"
	"testing"

	"weir/schema"
)

// otherTopics are the records of two subjects, as other registries write them. The subject gone is
// deleted, and has two versions. The subject kept has a level.
var otherTopics = map[string][][2]string{
	"Confluent 5.5": {
		{`{"keytype":"NOOP","magic":0}`, ``},
		{
			`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`,
			`{"subject":"gone","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{
			`{"keytype":"SCHEMA","subject":"gone","version":2,"magic":1}`,
			`{"subject":"gone","version":2,"id":2,"schema":"a b","deleted":false}`,
		},
		{
			`{"keytype":"SCHEMA","subject":"kept","version":1,"magic":1}`,
			`{"subject":"kept","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{`{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0}`, `{"subject":"gone","version":2}`},
		{`{"keytype":"CONFIG","subject":"kept","magic":0}`, `{"compatibilityLevel":"FULL"}`},
	},
	// Redpanda adds the offset and the node to keys, and leaves out the version of deletions.
	"Redpanda": {
		{
			`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1,"seq":0,"node":2}`,
			`{"subject":"gone","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{
			`{"keytype":"SCHEMA","subject":"gone","version":2,"magic":1,"seq":1,"node":2}`,
			`{"subject":"gone","version":2,"id":2,"schema":"a b","deleted":false}`,
		},
		{
			`{"keytype":"SCHEMA","subject":"kept","version":1,"magic":1,"seq":2,"node":0}`,
			`{"subject":"kept","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{
			`{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0,"seq":3,"node":0}`,
			`{"subject":"gone"}`,
		},
		{
			`{"keytype":"CONFIG","subject":"kept","magic":0,"seq":4,"node":0}`,
			`{"subject":"kept","compatibilityLevel":"FULL"}`,
		},
	},
	// Older versions of Karapace write the members of keys in another order.
	"Karapace": {
		{
			`{"subject":"gone","version":1,"magic":1,"keytype":"SCHEMA"}`,
			`{"subject":"gone","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{
			`{"subject":"gone","version":2,"magic":1,"keytype":"SCHEMA"}`,
			`{"subject":"gone","version":2,"id":2,"schema":"a b","deleted":false}`,
		},
		{
			`{"subject":"kept","version":1,"magic":1,"keytype":"SCHEMA"}`,
			`{"subject":"kept","version":1,"id":1,"schema":"a","deleted":false}`,
		},
		{`{"subject":"gone","magic":0,"keytype":"DELETE_SUBJECT"}`, `{"subject":"gone","version":2}`},
		{`{"subject":"kept","magic":0,"keytype":"CONFIG"}`, `{"compatibilityLevel":"FULL"}`},
	},
}

// TestGoOnWithTopicsOfOthers reads the topic of another registry, and removes a subject and a
// level. They must not come back when the topic is compacted.
func TestGoOnWithTopicsOfOthers(t *testing.T) {
	for name, topic := range otherTopics {
		t.Run(name, func(t *testing.T) {
			s := newWords()
			var log []Record
			write := func(records []Record, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range s.Complete(records) {
					if err := s.Apply(r); err != nil {
						t.Fatal(err)
					}
					log = append(log, r)
				}
			}
			for _, r := range topic {
				record := Record{Key: []byte(r[0])}
				if r[1] != "" {
					record.Value = []byte(r[1])
				}
				write([]Record{record}, nil)
			}
			if got := s.Subjects(OnlyActive); !slices.Equal(got, []string{"kept"}) {
				t.Errorf("active subjects: %q", got)
			}
			if level := s.configFor("kept").Level; level != "FULL" {
				t.Errorf("the level of kept is %s", level)
			}
			known, records, err := s.Register(Version{Subject: "kept", Text: "a"}, false)
			if err != nil || known.ID != 1 || len(records) > 0 {
				t.Errorf("a registered schema got %+v, %d records, %v", known, len(records), err)
			}
			_, records, err = s.DeleteSubject("gone", true)
			write(records, err)
			_, records, err = s.DeleteConfig("kept")
			write(records, err)

			again := newWords()
			for _, r := range compact(log) {
				if err := again.Apply(r); err != nil {
					t.Fatal(err)
				}
			}
			if got := again.Subjects(WithDeleted); !slices.Equal(got, []string{"kept"}) {
				t.Errorf("subjects after compaction: %q", got)
			}
			if level := again.configFor("kept").Level; level != "BACKWARD" {
				t.Errorf("the level of kept after compaction is %s", level)
			}
		})
	}
}

// TestRemovalsOfKarapace reads the empty values with which Karapace removes schemas and settings.
func TestRemovalsOfKarapace(t *testing.T) {
	s := newWords()
	for _, r := range slices.Concat(otherTopics["Karapace"], [][2]string{
		{`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`, ``},
		{`{"keytype":"SCHEMA","subject":"gone","version":2,"magic":1}`, ``},
		{`{"keytype":"CONFIG","subject":"kept","magic":0}`, ``},
	}) {
		if err := s.Apply(Record{Key: []byte(r[0]), Value: append([]byte{}, r[1]...)}); err != nil {
			t.Error(err)
		}
	}
	if got := s.Subjects(WithDeleted); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("subjects: %q", got)
	}
	if level := s.configFor("kept").Level; level != "BACKWARD" {
		t.Errorf("the level of kept is %s", level)
	}
}

// TestSortedSchemasOfKarapace sends a JSON Schema in the order of its producer. Karapace has stored
// it with sorted members. For Confluent's registry, another order is another schema.
func TestSortedSchemasOfKarapace(t *testing.T) {
	const karapace = `{"subject":"s","version":1,"id":7,"schema":"a b","deleted":false,"schemaType":"JSON"}`
	const confluent = `{"subject":"s","version":1,"id":7,"schemaType":"JSON","schema":"a b","deleted":false}`
	for _, c := range []struct {
		stored, sent string
		isKnown      bool
	}{
		{karapace, "b a", true},
		{karapace, "b a c", false},
		{confluent, "b a", false},
	} {
		s := New(map[schema.Type]schema.Format{schema.JSONSchema: words{}})
		const key = `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`
		if err := s.Apply(Record{Key: []byte(key), Value: []byte(c.stored)}); err != nil {
			t.Fatal(err)
		}
		sent := Version{Subject: "s", Type: schema.JSONSchema, Text: c.sent}
		if _, err := s.Lookup(sent, false, OnlyActive); (err == nil) != c.isKnown {
			t.Errorf("the lookup of %q in %s: %v", c.sent, c.stored, err)
		}
		got, _, err := s.Register(sent, false)
		if err != nil || (got.ID == 7) != c.isKnown {
			t.Errorf("the registration of %q in %s: %+v, %v", c.sent, c.stored, got, err)
		}
	}
}

// compact returns the last record of each key, without those that remove something.
func compact(log []Record) []Record {
	last := map[string]int{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	var kept []Record
	for i, r := range log {
		if last[string(r.Key)] == i && r.Value != nil {
			kept = append(kept, r)
		}
	}
	return kept
}

// TestNewContextsAreNamed checks the record without which Confluent's registry does not find the
// schemas of a context.
func TestNewContextsAreNamed(t *testing.T) {
	s := newWords()
	for i, want := range []int{2, 1} {
		subject := []string{":.new:a", ":.new:b"}[i]
		_, records, err := s.Register(Version{Subject: subject, Text: "a"}, false)
		if err != nil {
			t.Fatal(err)
		}
		records = s.Complete(records)
		if len(records) != want {
			t.Errorf("%s: %d records, want %d", subject, len(records), want)
		}
		for _, r := range records {
			if err := s.Apply(r); err != nil {
				t.Fatal(err)
			}
		}
		const key = `{"keytype":"CONTEXT","tenant":"default","context":".new","magic":0}`
		if last := records[len(records)-1]; i == 0 && string(last.Key) != key {
			t.Errorf("got the key %s, want %s", last.Key, key)
		}
	}
}
