package registry

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"weir/schema/state"
	"weir/security/acl"
)

// acceptsUnknown is the header of clients that ignore what they do not know in a response.
const acceptsUnknown = "Confluent-Accept-Unknown-Properties"

// showGUID returns the GUID of a schema for a response. Confluent's clients for Java before version
// 6.2 fail if a response has more than they know. Newer clients send a header. The client for
// Python does so only with a body.
func (q *request) showGUID(v *state.Version) string {
	isTolerant := q.Method == http.MethodGet && !strings.HasPrefix(q.UserAgent(), "Java/")
	if !isTolerant && q.Header.Get(acceptsUnknown) == "" {
		return ""
	}
	return v.GUID().String()
}

// findGUID returns the versions that have the schema in the path and that the user may read, sorted
// by context.
func (s *server) findGUID(q *request) (versions []*state.Version, err error) {
	text := q.PathValue("guid")
	if id, ok := state.ParseGUID(text); ok {
		s.Store.Read(func(all *state.State) { versions = slices.Clone(all.FindGUID(id)) })
	}
	if len(versions) == 0 {
		return nil, &state.Error{Code: 40403, Message: "Schema " + text + " not found"}
	}
	slices.SortStableFunc(versions, func(a, b *state.Version) int {
		return cmp.Compare(state.ContextOf(a.Subject), state.ContextOf(b.Subject))
	})
	first := versions[0]
	versions = slices.DeleteFunc(versions, func(v *state.Version) bool {
		return !q.may(acl.Read, v.Subject)
	})
	if len(versions) == 0 {
		return nil, q.denyIndirect(acl.Read, first.Subject, "the subjects of this schema")
	}
	return versions, nil
}

func (s *server) getSchemaByGUID(q *request) (any, error) {
	versions, err := s.findGUID(q)
	if err != nil {
		return nil, err
	}
	return s.showSchema(q, versions[0])
}

// listIDsOfGUID returns the id that a schema has in each context.
func (s *server) listIDsOfGUID(q *request) (any, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	versions, err := s.findGUID(q)
	if isDenied(err) {
		return nil, err
	}
	ids := []contextID{}
	for _, v := range versions {
		ids = append(ids, contextID{state.ContextOf(v.Subject), v.ID})
	}
	return slices.Compact(ids), nil
}
