package state

import (
	"slices"
	"strings"
	"testing"
)

func registerVersion(t *testing.T, s *State, v Version) *Version {
	t.Helper()
	r, records, err := s.Register(v, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range records {
		if err := s.Apply(record); err != nil {
			t.Fatal(err)
		}
	}
	return r.Version
}

// An id stays readable with the schemas that it refers to, although their subjects have changed.
func TestRetiredSchemas(t *testing.T) {
	s := newWords()
	registerVersion(t, s, Version{Subject: "address", Text: "street"})
	order := Version{Subject: "order", Text: "item", References: []Reference{{"a", "address", 1}}}
	old := registerVersion(t, s, order)
	s = NewAfter(s)
	if _, err := s.FindID(old.ID, ""); err == nil {
		t.Error("a schema that the topic has lost is shown without a reset")
	}
	s.ShowRetired()
	for range 2 {
		registerVersion(t, s, Version{Subject: "address", Text: "city"})
		if again := registerVersion(t, s, order); again.ID == old.ID {
			t.Error("the id was given to a schema with other imports")
		}
		found, err := s.FindID(old.ID, "order")
		if err != nil || found[0].Text != "item" {
			t.Fatalf("got %v, %v", found, err)
		}
		ref := found[0].References[0]
		if v, err := s.FindVersion(ref.Subject, ref.Version, OnlyActive); err != nil || v.Text != "street" {
			t.Errorf("the reference %v leads to %v, %v", ref, v, err)
		}
		s = NewAfter(s)
		if len(s.Subjects(WithDeleted)) != 0 || len(s.FindGUID(old.GUID())) != 1 {
			t.Error("want no subjects, and the schema under its GUID")
		}
	}
}

func TestRetiredSchemasOfAContext(t *testing.T) {
	s := newWords()
	s.ShowRetired()
	registerVersion(t, s, Version{Subject: "stock", Text: "shelf"})
	registerVersion(t, s, Version{Subject: "price", Text: "cents"})
	registerVersion(t, s, Version{Subject: ":.team:address", Text: "street"})
	old := registerVersion(t, s, Version{Subject: ":.team:order", Text: "item",
		References: []Reference{{"street", "address", 1}, {"shelf", ":.:stock", 1}}})
	s = NewAfter(NewAfter(s))
	if got := s.Contexts(); len(got) != 2 || !slices.Contains(s.RetiredSubjects(), old.Subject) || len(s.FindGUID(old.GUID())) != 1 {
		t.Errorf("the contexts are %q; want both, and the schema under its GUID", got)
	}
	for subject, want := range map[string]string{":.team:order": "item", ":.team:": "item", "order": "item", "price": "cents", "": "cents"} {
		found, err := s.FindID(old.ID, subject)
		if err != nil || found[0].Text != want {
			t.Fatalf("subject %q: got %v, %v", subject, found, err)
		}
		for _, ref := range found[0].References {
			if v, err := s.FindVersion(QualifyLike(ref.Subject, found[0].Subject), ref.Version, OnlyActive); err != nil || v.Text != ref.Name {
				t.Errorf("the reference %v leads to %v, %v", ref, v, err)
			}
		}
	}
	if v := registerVersion(t, s, Version{Subject: ":.team:order", Text: "refund"}); v.ID <= old.ID {
		t.Errorf("the id %d is reused", v.ID)
	}
}

func TestRetiredSchemasAreBounded(t *testing.T) {
	s := newWords()
	s.ShowRetired()
	text := strings.Repeat("x", maxRetiredBytes/8)
	for id := range int32(8) {
		s.addVersion(&Version{Subject: "s", Number: 1, ID: id + 1, Text: text})
		s = NewAfter(s)
	}
	var want []contextID
	for id := range int32(7) {
		want = append(want, contextID{defaultContext, id + 2})
	}
	if !slices.Equal(s.retired.order, want) || len(s.retired.byID) != len(want) {
		t.Errorf("the retired ids are %v, want %v", s.retired.order, want)
	}
}
