package registry

import (
	"errors"
	"fmt"

	"weir/schema/state"
)

// verdict says whether a schema fits the versions of a subject.
type verdict struct {
	Compatible bool      `json:"is_compatible"`
	Messages   *[]string `json:"messages,omitempty"` // only if the client asks for them
}

// testAllVersions compares a schema with the versions that a registration would compare it with.
func (s *server) testAllVersions(q *request) (any, error) {
	return s.test(q, func(all *state.State) ([]*state.Version, error) {
		versions, err := all.Versions(q.subject(), state.OnlyActive)
		if err != nil {
			return nil, nil // every schema fits a subject without versions
		}
		return versions, nil
	})
}

// testVersion compares a schema with one version.
func (s *server) testVersion(q *request) (any, error) {
	number, err := q.version()
	if err != nil {
		return nil, err
	}
	return s.test(q, func(all *state.State) ([]*state.Version, error) {
		v, err := all.FindVersion(q.subject(), number, state.OnlyActive)
		switch {
		case err == nil:
			return []*state.Version{v}, nil
		case number == state.Latest:
			return nil, nil
		}
		return nil, &state.Error{
			Code:    40402,
			Message: fmt.Sprintf("Version %d not found.", number),
		}
	})
}

func (s *server) test(
	q *request, choose func(*state.State) ([]*state.Version, error),
) (any, error) {
	tested, err := s.readSchema(q)
	if err != nil {
		return nil, err
	}
	reasons := []string{}
	s.Store.Read(func(all *state.State) {
		var earlier []*state.Version
		if earlier, err = choose(all); err != nil {
			return
		}
		var found []string
		found, err = all.Explain(tested, q.flag("normalize"), earlier)
		reasons = append(reasons, found...)
	})
	var invalid *state.Error
	if errors.As(err, &invalid) && invalid.Code == 42201 && q.flag("verbose") {
		reasons = append(reasons, invalid.Message)
		err = nil
	}
	if err != nil {
		return nil, err
	}
	v := verdict{Compatible: len(reasons) == 0}
	if q.flag("verbose") {
		v.Messages = &reasons
	}
	return v, nil
}
