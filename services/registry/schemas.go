package registry

import (
	"cmp"
	"slices"

	"weir/schema"
	"weir/schema/state"
	"weir/security/acl"
)

// maxSchemas limits a list of schemas, as in Confluent's registry. Clients get more with the
// parameter offset.
const maxSchemas = 1000

// listSchemas returns the versions of all subjects that begin with a prefix. Without a context in
// the prefix, they are those of the default context.
func (s *server) listSchemas(q *request) (any, error) {
	prefix := q.qualify(q.URL.Query().Get("subjectPrefix"))
	filter := versionFilter{
		selection:  q.selection(),
		latestOnly: q.flag("latestOnly"),
		ruleType:   q.URL.Query().Get("ruleType"),
	}
	offset, err := q.number("offset", 0)
	if err != nil {
		return nil, err
	}
	var found []*state.Version
	var aliases map[string][]string
	s.Store.Read(func(all *state.State) {
		if q.flag("aliases") {
			aliases = all.Aliases(prefix)
			for target, names := range aliases {
				aliases[target] = slices.DeleteFunc(names, func(name string) bool { return !q.may(acl.Describe, name) })
			}
		}
		for _, name := range all.Subjects(state.WithDeleted) {
			if len(found)-maxSchemas >= max(offset, 0) {
				break
			}
			if (state.MatchSubject(name, prefix) || len(aliases[name]) > 0) && q.may(acl.Read, name) {
				found = append(found, filter.listVersions(all, name)...)
			}
		}
	})
	found, err = page(q, found)
	if err != nil {
		return nil, err
	}
	shown := make([]shownVersion, 0, min(len(found), maxSchemas))
	for _, v := range found[:cap(shown)] {
		version := q.showVersion(v, v.Text)
		version.Aliases = aliases[v.Subject]
		shown = append(shown, version)
	}
	return shown, nil
}

// versionFilter says which versions of each subject a list of schemas has.
type versionFilter struct {
	selection  state.Selection
	latestOnly bool
	ruleType   string // empty for versions with any rules, or without rules
}

func (f versionFilter) listVersions(all *state.State, subject string) []*state.Version {
	versions, err := all.Versions(subject, f.selection)
	if err != nil || len(versions) == 0 {
		return nil
	}
	if f.latestOnly {
		versions = versions[len(versions)-1:]
	}
	if f.ruleType == "" {
		return versions
	}
	return slices.DeleteFunc(versions, func(v *state.Version) bool {
		return !v.RuleSet.HasType(f.ruleType)
	})
}

// findSchema returns the versions with the id in the path that the user may read.
func (s *server) findSchema(q *request) ([]*state.Version, error) {
	id, err := q.id()
	if err != nil {
		return nil, err
	}
	var versions []*state.Version
	s.Store.Read(func(all *state.State) {
		versions, err = all.FindID(id, q.qualify(q.URL.Query().Get("subject")))
		versions = slices.Clone(versions)
	})
	if err != nil || q.user == nil {
		return versions, err
	}
	first := versions[0]
	versions = slices.DeleteFunc(versions, func(v *state.Version) bool {
		return !q.may(acl.Read, v.Subject)
	})
	if len(versions) == 0 {
		return nil, q.denyIndirect(acl.Read, first.Subject, "the subjects of this schema")
	}
	return versions, nil
}

// shownSchema is a schema without a subject, in the order of fields of Confluent's registry.
type shownSchema struct {
	Type       schema.Type       `json:"schemaType,omitempty"`
	Text       string            `json:"schema"`
	References []state.Reference `json:"references,omitempty"`
	Metadata   *state.Metadata   `json:"metadata,omitempty"`
	RuleSet    *state.RuleSet    `json:"ruleSet,omitempty"`
	Tags       []schema.Tags     `json:"schemaTags,omitempty"` // only if the client asks for them
	HighestID  *int32            `json:"maxId,omitempty"`
	GUID       string            `json:"guid,omitempty"`
}

func (s *server) getSchema(q *request) (any, error) {
	versions, err := s.findSchema(q)
	if err != nil {
		return nil, err
	}
	return s.showSchema(q, versions[0])
}

func (s *server) showSchema(q *request, v *state.Version) (any, error) {
	var err error
	var shown string
	var highest *int32
	var tags []schema.Tags
	s.Store.Read(func(all *state.State) {
		if q.flag("fetchMaxId") {
			id := all.HighestID(v.Subject)
			highest = &id
		}
		shown, err = all.Render(v, q.format())
		if names := q.URL.Query()["findTags"]; err == nil && len(names) > 0 {
			tags, err = all.ListTags(v, names)
		}
	})
	if err != nil {
		return nil, err
	}
	return shownSchema{
		Type: v.Type, Text: shown, References: q.showReferences(v), Metadata: v.Metadata,
		RuleSet: v.RuleSet, Tags: tags, HighestID: highest, GUID: q.showGUID(v),
	}, nil
}

func (s *server) getSchemaText(q *request) (any, error) {
	versions, err := s.findSchema(q)
	if err != nil {
		return nil, err
	}
	var shown string
	s.Store.Read(func(all *state.State) { shown, err = all.Render(versions[0], q.format()) })
	if err != nil {
		return nil, err
	}
	return text(shown), nil
}

// place is a version of a subject in a response.
type place struct {
	Subject string `json:"subject"`
	Number  int32  `json:"version"`
}

// listPlaces returns the versions with the id in the path that the client wants to see, sorted.
func (s *server) listPlaces(q *request) ([]place, error) {
	versions, err := s.findSchema(q)
	if isDenied(err) {
		return nil, err
	}
	if err != nil {
		return nil, &state.Error{Code: 40403, Message: "Schema not found"}
	}
	places := []place{}
	for _, v := range versions {
		if !v.Deleted || q.selection() != state.OnlyActive {
			places = append(places, place{v.Subject, v.Number})
		}
	}
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
	})
	return places, nil
}

func (s *server) listVersionsOfSchema(q *request) (any, error) {
	places, err := s.listPlaces(q)
	if err != nil {
		return nil, err
	}
	return page(q, places)
}

func (s *server) listSubjectsOfSchema(q *request) (any, error) {
	places, err := s.listPlaces(q)
	if err != nil {
		return nil, err
	}
	names := []string{}
	for _, p := range places {
		names = append(names, p.Subject)
	}
	return page(q, slices.Compact(names))
}
