package state

import (
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/protobuf"
)

// TestDescriptorFindsVersionWithoutItsRules starts with the text that earlier releases stored for a
// descriptor with validation rules.
func TestDescriptorFindsVersionWithoutItsRules(t *testing.T) {
	const stored = "syntax = \"proto3\";\n\nmessage M {\n  int32 a = 1 [(confluent.field_meta) = {\n  }];\n" +
		"  int32 b = 2 [(confluent.field_meta) = {\n    doc: \"d\"\n  }];\n}\n"
	parsed, err := protobuf.Format{}.Parse(`syntax = "proto3"; message M {
		int32 a = 1 [(confluent.field_meta) = {rules: [{expr: "this > 0"}]}];
		int32 b = 2 [(confluent.field_meta) = {doc: "d", rules: [{expr: "this > 1"}]}]; }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	descriptor, err := parsed.Render("serialized")
	if err != nil {
		t.Fatal(err)
	}
	for _, normalize := range []bool{false, true} {
		for _, metadata := range []*Metadata{nil, {Properties: map[string]string{"owner": "x"}}} {
			s := New(map[schema.Type]schema.Format{schema.Protobuf: protobuf.Format{}})
			add(t, s, Version{Subject: "a", Number: 1, ID: 7, Type: schema.Protobuf, Text: stored, Metadata: metadata})
			register := func(v Version, wantID int32, wantRules bool) {
				t.Helper()
				v.Type = schema.Protobuf
				got, records, err := s.Register(v, normalize)
				if err != nil || got.ID != wantID || strings.Contains(got.Text, "this > 0") != wantRules {
					t.Fatalf("normalize %t, metadata %v: got %v, %v; want id %d", normalize, metadata, got, err, wantID)
				}
				for _, r := range records {
					if err := s.Apply(r); err != nil {
						t.Fatal(err)
					}
				}
				if found, err := s.Lookup(v, normalize, OnlyActive); err != nil || found.ID != wantID {
					t.Fatalf("normalize %t, metadata %v: found %v, %v; want id %d", normalize, metadata, found, err, wantID)
				}
			}
			register(Version{Subject: "a", Text: descriptor}, 7, false)
			register(Version{Subject: "a", Text: parsed.Text()}, 8, true) // texts never lost their rules
			register(Version{Subject: "a", Text: descriptor}, 8, true)
			register(Version{Subject: "b", Text: descriptor, Metadata: metadata}, 8, true)
			register(Version{Subject: "c", Text: stored, Metadata: &Metadata{Sensitive: []string{"c"}}}, 9, false)
			got, _, err := s.Register(Version{Subject: "c", Type: schema.Protobuf, Text: descriptor}, normalize)
			if err != nil || got.Number != 2 {
				t.Errorf("a descriptor that adds rules to a version of this release: got %v, %v", got, err)
			}
		}
	}
}
