package registry

import (
	"cmp"
	"slices"
	"strings"

	"weir/schema"
	"weir/schema/state"
	"weir/security/acl"
)

func (s *server) listContexts(q *request) (any, error) {
	var names []string
	s.Store.Read(func(all *state.State) {
		names = all.Contexts()
		if q.user != nil {
			names = q.visibleContexts(all)
		}
	})
	prefix := q.URL.Query().Get("contextPrefix")
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	return page(q, names)
}

// visibleContexts returns the default context, and the contexts in which the user may see a
// subject.
func (q *request) visibleContexts(all *state.State) []string {
	names := []string{state.ContextOf("")}
	for _, subject := range append(all.Subjects(state.WithDeleted), all.RetiredSubjects()...) {
		if q.may(acl.Describe, subject) {
			names = append(names, state.ContextOf(subject))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *server) listSubjects(q *request) (any, error) {
	prefix := q.qualify(q.URL.Query().Get("subjectPrefix"))
	if q.PathValue("context") == "" && !q.URL.Query().Has("subjectPrefix") {
		prefix = ":*:"
	}
	matching := []string{}
	s.Store.Read(func(all *state.State) {
		for _, name := range all.Subjects(q.selection()) {
			if state.MatchSubject(name, prefix) && q.may(acl.Describe, name) {
				matching = append(matching, name)
			}
		}
	})
	return page(q, matching)
}

func (s *server) listVersions(q *request) (any, error) {
	var versions []*state.Version
	var err error
	s.Store.Read(func(all *state.State) {
		versions, err = all.Versions(q.subject(), q.selection())
	})
	if err != nil {
		return nil, err
	}
	numbers := []int32{}
	for _, v := range versions {
		numbers = append(numbers, v.Number)
	}
	return page(q, numbers)
}

// findVersion returns the version in the path, and its text in the form that the client asks for.
func (s *server) findVersion(q *request) (v *state.Version, text string, err error) {
	number, err := q.version()
	if err != nil {
		return nil, "", err
	}
	s.Store.Read(func(all *state.State) {
		v, err = all.FindAnywhere(q.subject(), func(subject string) (*state.Version, error) {
			return all.FindVersion(subject, number, q.selection())
		})
		if err == nil {
			text, err = all.Render(v, q.format())
		}
	})
	return v, text, err
}

// shownVersion is a version in a response. Clients do not see whether it is deleted.
type shownVersion struct {
	Subject    string            `json:"subject,omitempty"`
	Number     int32             `json:"version,omitempty"`
	ID         int32             `json:"id,omitempty"`
	GUID       string            `json:"guid,omitempty"`
	Type       schema.Type       `json:"schemaType,omitempty"`
	References []state.Reference `json:"references,omitempty"`
	Metadata   *state.Metadata   `json:"metadata,omitempty"`
	RuleSet    *state.RuleSet    `json:"ruleSet,omitempty"`
	Text       string            `json:"schema,omitempty"`

	// Only clients that ask for them get these.
	Tags    []schema.Tags `json:"schemaTags,omitempty"`
	Aliases []string      `json:"aliases,omitempty"` // of the subject
}

func (q *request) showVersion(v *state.Version, text string) shownVersion {
	return shownVersion{
		Subject: v.Subject, Number: v.Number, ID: v.ID, GUID: q.showGUID(v), Type: v.Type,
		References: v.References, Metadata: v.Metadata, RuleSet: v.RuleSet, Text: text,
	}
}

// showReferences returns the references of a version. With referenceFormat=qualified, each subject
// has the name of its context, as in Confluent's version 8.
func (q *request) showReferences(v *state.Version) []state.Reference {
	if q.URL.Query().Get("referenceFormat") != "qualified" {
		return v.References
	}
	qualified := slices.Clone(v.References)
	for i, r := range qualified {
		qualified[i].Subject = state.QualifyLike(r.Subject, v.Subject)
	}
	return qualified
}

func (s *server) getVersion(q *request) (any, error) {
	v, text, err := s.findVersion(q)
	if err != nil {
		return nil, err
	}
	shown := q.showVersion(v, text)
	shown.References = q.showReferences(v)
	if names := q.URL.Query()["findTags"]; len(names) > 0 {
		s.Store.Read(func(all *state.State) { shown.Tags, err = all.ListTags(v, names) })
	}
	return shown, err
}

func (s *server) getVersionText(q *request) (any, error) {
	_, shown, err := s.findVersion(q)
	if err != nil {
		return nil, err
	}
	return text(shown), nil
}

func (s *server) listReferences(q *request) (any, error) {
	v, _, err := s.findVersion(q)
	if err != nil {
		return nil, err
	}
	var ids []int32
	s.Store.Read(func(all *state.State) { ids = all.FindReferences(v.Subject, v.Number) })
	return page(q, ids)
}

// findByMetadata returns the latest version of a subject with all given metadata properties.
func (s *server) findByMetadata(q *request) (any, error) {
	keys := q.URL.Query()["key"]
	values := q.URL.Query()["value"]
	var found any
	var err error
	s.Store.Read(func(all *state.State) {
		var versions []*state.Version
		versions, err = all.Versions(q.subject(), q.selection())
		for _, v := range slices.Backward(versions) {
			if v.HasProperties(keys, values) {
				var text string
				text, err = all.Render(v, q.format())
				found = q.showVersion(v, text)
				return
			}
		}
		err = cmp.Or[error](err, &state.Error{Code: 40403, Message: "Schema not found"})
	})
	return found, err
}

func (s *server) deleteSubject(q *request) (any, error) {
	var numbers []int32
	err := s.change(q, "DeleteSubject", func(all *state.State) (records []state.Record, err error) {
		numbers, records, err = all.DeleteSubject(q.subject(), q.flag("permanent"))
		return records, err
	})
	return numbers, err
}

func (s *server) deleteVersion(q *request) (any, error) {
	number, err := q.version()
	if err != nil {
		return nil, err
	}
	err = s.change(q, "DeleteSchemaVersion", func(all *state.State) (records []state.Record, err error) {
		number, records, err = all.DeleteVersion(q.subject(), number, q.flag("permanent"))
		return records, err
	})
	return number, err
}
