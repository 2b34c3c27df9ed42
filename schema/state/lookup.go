package state

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// Latest is the version number that stands for the latest version of a subject.
const Latest = -1

// ResolveAlias returns the subject that an alias stands for.
func (s *State) ResolveAlias(subject string) string {
	subject = CleanSubject(subject)
	if c := s.configs[subject]; c != nil && c.Alias != "" && len(s.subjects[subject]) == 0 {
		return QualifyLike(c.Alias, subject)
	}
	return subject
}

// Aliases returns the aliases that match a prefix, by the subject that they stand for.
func (s *settings) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for _, alias := range slices.Sorted(maps.Keys(s.configs)) {
		if c := s.configs[alias]; c.Alias != "" && MatchSubject(alias, prefix) {
			subject := QualifyLike(c.Alias, alias)
			aliases[subject] = append(aliases[subject], alias)
		}
	}
	return aliases
}

// Versions returns the versions of a subject, the oldest first.
func (s *State) Versions(subject string, selection Selection) ([]*Version, error) {
	versions := s.subjects[s.ResolveAlias(subject)]
	if !slices.ContainsFunc(versions, selection.includes) && !(selection == OnlyDeleted &&
		len(versions) > 0) {
		return nil, subjectNotFound(subject)
	}
	return selection.filter(versions), nil
}

// FindVersion returns a version of a subject by its number, or the latest version that is not
// deleted.
func (s *State) FindVersion(subject string, number int32, selection Selection) (*Version, error) {
	versions, err := s.Versions(subject, selection)
	if err != nil {
		if v := s.findRetiredSubject(subject, number); v != nil {
			return v, nil
		}
		return nil, err
	}
	position, found := findVersion(versions, number)
	if number == Latest {
		versions = OnlyActive.filter(versions)
		position = len(versions) - 1
		found = len(versions) > 0
	}
	if !found {
		return nil, versionNotFound(number)
	}
	return versions[position], nil
}

// FindAnywhere returns what find finds for a subject. Serializers know only the topic, and ask for
// a subject in the default context. If find finds nothing there, FindAnywhere tries the subjects of
// the same name in the other contexts.
func (s *State) FindAnywhere(
	subject string, find func(subject string) (*Version, error),
) (*Version, error) {
	v, err := find(subject)
	context, name := splitSubject(subject)
	var missing *Error
	if context != defaultContext || !errors.As(err, &missing) || missing.Status() != notFound {
		return v, err
	}
	for _, other := range s.Contexts() {
		if found, err := find(QualifySubject(other, name)); err == nil {
			return found, nil
		}
	}
	return nil, err
}

// FindID returns the versions that have an id. Each context has ids of its own. The subject says
// which context is meant, and can be only the prefix of a context.
//
// Deserializers know only the topic, and ask for a subject in the default context. The schema of a
// subject with the same name in another context then counts first, and any schema of the default
// context second. In the other contexts, the subject itself must have the schema.
func (s *State) FindID(id int32, subject string) ([]*Version, error) {
	if NameInContext(subject) != "" {
		subject = s.ResolveAlias(subject)
	}
	name, bare := splitSubject(subject)
	if bare != "" {
		names := []string{name}
		if name == defaultContext {
			names = s.Contexts()
		}
		for _, context := range names {
			found, full := s.versionsOf(contextID{context, id}), QualifySubject(context, bare)
			if slices.ContainsFunc(found, func(v *Version) bool { return v.Subject == full }) {
				return found, nil
			}
		}
	}
	found := s.versionsOf(contextID{name, id})
	if len(found) == 0 || bare != "" && name != defaultContext {
		return nil, newError(codeSchemaNotFound, "Schema %d not found", id)
	}
	return found, nil
}

// versionsOf returns the versions that have an id, or had it before a reset.
func (x *index) versionsOf(key contextID) []*Version {
	if c := x.contexts[key.context]; c != nil && len(c.versions[key.id]) > 0 {
		return c.versions[key.id]
	}
	return x.retired.find(key)
}

// FindReferences returns the ids of the schemas that refer to a version, in ascending order.
func (s *State) FindReferences(subject string, number int32) []int32 {
	ids := s.referringIDs(CleanSubject(subject))[number]
	slices.Sort(ids)
	return slices.Compact(ids)
}

// referringIDs returns the ids of the schemas that refer to a subject, by the version that they
// refer to.
func (s *State) referringIDs(subject string) map[int32][]int32 {
	ids := map[int32][]int32{}
	for _, versions := range s.subjects {
		for _, v := range versions {
			if v.Deleted {
				continue
			}
			for _, r := range v.References {
				if QualifyLike(r.Subject, v.Subject) == subject {
					ids[r.Version] = append(ids[r.Version], v.ID)
				}
			}
		}
	}
	return ids
}

// MatchSubject reports whether a subject begins with a prefix. The prefix ":*:" stands for every
// context.
func MatchSubject(subject, prefix string) bool {
	if rest, found := strings.CutPrefix(prefix, ":*:"); found {
		_, name := splitSubject(subject)
		return strings.HasPrefix(name, rest)
	}
	prefix = strings.TrimPrefix(prefix, ":.:")
	context, _ := splitSubject(subject)
	wanted, _ := splitSubject(prefix)
	return context == wanted && strings.HasPrefix(subject, prefix)
}

// HasProperties reports whether the metadata of a version has all properties with these names and
// values.
func (v *Version) HasProperties(names, values []string) bool {
	for i, name := range names {
		if i >= len(values) || v.property(name) != values[i] {
			return false
		}
	}
	return true
}
