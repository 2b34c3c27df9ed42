package state

import (
	"weir/schema"
)

// State has all schemas and settings of a registry. One goroutine may change it while no other uses
// it.
type State struct {
	index
	settings
	formats map[schema.Type]schema.Format
	writer  *Writer // of the last checkpoint, if known
	skip    skip
	topic   topicKeys
	keys    map[KeyID]Key
}

// Cache is a map that several goroutines may use at the same time. A sync.Map is a Cache.
type Cache interface {
	Load(key any) (value any, found bool)
	Store(key, value any)
	Delete(key any)
	Clear()
}

// New returns a state without schemas.
func New(formats map[schema.Type]schema.Format) *State {
	return &State{
		index: index{
			subjects: subjects{},
			contexts: contexts{},
			guids:    map[GUID][]*Version{},
		},
		formats: formats,
		keys:    map[KeyID]Key{},
		topic:   topicKeys{contexts: map[string]bool{}, others: map[string]map[string]bool{}},
		settings: settings{
			configs:      map[string]*Config{},
			modes:        map[string]Mode{},
			DefaultLevel: schema.Backward,
		},
	}
}

// NewAfter returns a state without schemas that takes the place of an earlier one. It does not give
// the ids of the earlier state to other schemas, because clients remember ids for as long as they
// run. See also ShowRetired. The earlier state must not be used any more.
func NewAfter(before *State) *State {
	s := New(before.formats)
	s.retired, s.skip = before.retire(), before.skip
	s.DefaultLevel = before.DefaultLevel
	if s.Identities = before.Identities; s.Identities != nil {
		s.Identities.Clear()
	}
	s.contexts.findOrAdd(defaultContext).highestID = before.HighestID("")
	for _, c := range before.contexts {
		s.SkipIDs(c.highestID)
	}
	return s
}

// Selection says which versions a client wants to see.
type Selection int

// The selections of versions.
const (
	OnlyActive  Selection = iota // without deleted versions
	WithDeleted                  // all versions
	OnlyDeleted
)

func (s Selection) includes(v *Version) bool {
	switch s {
	case WithDeleted:
		return true
	case OnlyDeleted:
		return v.Deleted
	}
	return !v.Deleted
}

// filter returns the versions of a selection.
func (s Selection) filter(versions []*Version) []*Version {
	var selected []*Version
	for _, v := range versions {
		if s.includes(v) {
			selected = append(selected, v)
		}
	}
	return selected
}
