package state

import (
	"errors"
	"testing"
)

// applier returns a function that applies the records of a successful request to s.
func applier(t *testing.T, s *State) func(any, []Record, error) {
	return func(_ any, records []Record, err error) {
		t.Helper()
		for _, r := range records {
			err = errors.Join(err, s.Apply(r))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func errorOf(_ any, _ []Record, err error) error { return err }

// A read-only subject rejects all changes of its versions, wherever its mode comes from.
func TestReadOnlyModes(t *testing.T) {
	for name, modes := range map[string][][2]string{
		"its own mode":         {{"a", "READONLY"}},
		"the global mode":      {{"", "READONLY"}},
		"an overridden mode":   {{"a", "READWRITE"}, {"", "READONLY_OVERRIDE"}},
		"its own mode, forced": {{"a", "READONLY_OVERRIDE"}},
	} {
		for _, permanent := range []bool{false, true} {
			s := newWords()
			apply := applier(t, s)
			apply(s.Register(Version{Subject: "a", Text: "x"}, false))
			if permanent {
				apply(s.DeleteSubject("a", false))
			}
			for _, m := range modes {
				apply(s.ChangeMode(m[0], m[1], false))
			}
			for request, err := range map[string]error{
				"Register":      errorOf(s.Register(Version{Subject: "a", Text: "x y"}, false)),
				"DeleteVersion": errorOf(s.DeleteVersion("a", 1, permanent)),
				"DeleteSubject": errorOf(s.DeleteSubject("a", permanent)),
			} {
				if e, ok := errors.AsType[*Error](err); !ok || e.Code != codeNotPermitted {
					t.Errorf("%s, permanent=%v: %s returns %v", name, permanent, request, err)
				}
			}
		}
	}
}

// The mode IMPORT removes the deleted versions of a subject, unless an active schema needs one.
func TestImportKeepsReferencedVersions(t *testing.T) {
	s := newWords()
	apply := applier(t, s)
	apply(s.Register(Version{Subject: "base", Text: "x"}, false))
	_, deletion, err := s.DeleteSubject("base", false)
	references := []Reference{{Name: "base", Subject: "base", Version: 1}}
	apply(s.Register(Version{Subject: "user", Text: "y", References: references}, false))
	apply(nil, deletion, err) // a topic of another registry can have the records in this order

	err = errorOf(s.ChangeMode("base", "IMPORT", false))
	if e, ok := errors.AsType[*Error](err); !ok || e.Code != codeReferenceExists {
		t.Errorf("IMPORT with a referenced version returns %v", err)
	}
	apply(s.DeleteSubject("user", false))
	apply(s.ChangeMode("base", "IMPORT", false))
	if _, err := s.FindVersion("base", 1, WithDeleted); err == nil {
		t.Error("IMPORT keeps a deleted version that no schema needs")
	}
}
