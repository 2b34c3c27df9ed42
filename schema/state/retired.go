package state

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// retiredPrefix and an id are a subject with one version, the schema with that id. Retired schemas
// refer to each other by these subjects, because the original ones may have other schemas by now.
const retiredPrefix = "weir-reset-"

// maxRetiredBytes limits the memory of retired schemas. The oldest are forgotten first.
const maxRetiredBytes = 32 << 20

// retired has the schemas that earlier states had. Serializers remember their ids across a reset,
// so consumers must still find them. They belong to no subject.
type retired struct {
	byID    map[contextID]*retiredSchema
	byGUID  map[GUID]contextID
	order   []contextID    // the keys of byID, oldest first; may have ids that were revived
	sizes   map[string]int // the number of schemas by context
	bytes   int
	isShown bool
}

// contextID identifies a schema, because each context has its own ids.
type contextID struct {
	context string
	id      int32
}

type retiredSchema struct {
	versions []*Version // deleted; their subjects select the context for a deserializer
	guid     GUID       // as clients know it, with the original references
	bytes    int
}

// ShowRetired makes the schemas of earlier states readable by id and GUID, in this state and in
// those that follow it.
func (s *State) ShowRetired() { s.retired.isShown = true }

// RetiredSubjects returns the subjects outside the default context that had the readable schemas of earlier states.
func (s *State) RetiredSubjects() (names []string) {
	for key := range s.retired.byID {
		if key.context == defaultContext {
			continue
		}
		for _, v := range s.retired.find(key) {
			names = append(names, v.Subject)
		}
	}
	return names
}

// retire returns the retired schemas of a state together with its current ones. The state must not
// be used afterwards.
func (s *State) retire() retired {
	r := s.retired
	if r.byID == nil {
		r.byID, r.byGUID, r.sizes = map[contextID]*retiredSchema{}, map[GUID]contextID{}, map[string]int{}
	}
	r.order = slices.DeleteFunc(r.order, func(key contextID) bool { return r.byID[key] == nil })
	for _, name := range slices.Sorted(maps.Keys(s.contexts)) {
		versions := s.contexts[name].versions
		for _, id := range slices.Sorted(maps.Keys(versions)) {
			key, x := contextID{name, id}, s.retireSchema(versions[id])
			r.byID[key], r.byGUID[x.guid] = x, key
			r.order = append(r.order, key)
			r.bytes += x.bytes
			r.sizes[name]++
		}
	}
	for r.bytes > maxRetiredBytes {
		r.remove(r.order[0])
		r.order = r.order[1:]
	}
	return r
}

// retireSchema returns the schema that these versions share.
func (s *State) retireSchema(versions []*Version) *retiredSchema {
	const overhead = 400 // a version and its map entries
	v := versions[0]
	x := &retiredSchema{guid: v.GUID(), bytes: len(encode(v)) + overhead*len(versions)}
	references := slices.Clone(v.References)
	for i, ref := range v.References {
		to, err := s.FindVersion(QualifyLike(ref.Subject, v.Subject), ref.Version, WithDeleted)
		if err != nil {
			continue
		}
		subject := retiredPrefix + strconv.Itoa(int(to.ID))
		if context := ContextOf(to.Subject); context != defaultContext || ContextOf(v.Subject) != defaultContext {
			subject = ":" + context + ":" + subject
		}
		references[i] = Reference{ref.Name, subject, 1}
	}
	for _, owner := range versions {
		deleted := *owner
		deleted.Deleted, deleted.References = true, references
		x.versions = append(x.versions, &deleted)
	}
	return x
}

// remove forgets a retired schema, if there is one with the id.
func (r *retired) remove(key contextID) {
	x := r.byID[key]
	if x == nil {
		return
	}
	if r.byGUID[x.guid] == key {
		delete(r.byGUID, x.guid)
	}
	delete(r.byID, key)
	r.bytes -= x.bytes
	if r.sizes[key.context]--; r.sizes[key.context] == 0 {
		delete(r.sizes, key.context)
	}
}

// find returns the versions that had a retired id, or nil.
func (r *retired) find(key contextID) []*Version {
	if x := r.byID[key]; x != nil && r.isShown {
		return x.versions
	}
	return nil
}

// findRetiredSubject returns the version that a reference of a retired schema stands for, or nil.
func (s *State) findRetiredSubject(subject string, number int32) *Version {
	digits, ok := strings.CutPrefix(NameInContext(subject), retiredPrefix)
	if !ok || !s.retired.isShown || number != 1 {
		return nil
	}
	id, err := strconv.ParseInt(digits, 10, 32)
	if err != nil {
		return nil
	}
	found, err := s.FindID(int32(id), contextPrefix(subject))
	if err != nil {
		return nil
	}
	v := *found[0]
	v.Subject, v.Number = subject, number
	return &v
}
