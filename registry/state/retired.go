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

// retired has the schemas that earlier states had in the default context. Serializers remember
// their ids across a reset, so consumers must still find them. They belong to no subject.
type retired struct {
	byID    map[int32]*retiredSchema
	byGUID  map[GUID]int32
	order   []int32 // the keys of byID, oldest first; may have ids that were revived
	bytes   int
	isShown bool
}

type retiredSchema struct {
	version Version
	guid    GUID // as clients know it, with the original references
	bytes   int
}

// ShowRetired makes the schemas of earlier states readable by id and GUID, in this state and in
// those that follow it.
func (s *State) ShowRetired() { s.retired.isShown = true }

// retire returns the retired schemas of a state together with its current ones. The state must not
// be used afterwards.
func (s *State) retire() retired {
	r := s.retired
	c := s.contexts[defaultContext]
	if c == nil {
		return r
	}
	if r.byID == nil {
		r.byID, r.byGUID = map[int32]*retiredSchema{}, map[GUID]int32{}
	}
	r.order = slices.DeleteFunc(r.order, func(id int32) bool { return r.byID[id] == nil })
	for _, id := range slices.Sorted(maps.Keys(c.versions)) {
		v := c.versions[id][0]
		const overhead = 400 // the struct and its map entries
		x := &retiredSchema{version: *v, guid: v.GUID(), bytes: len(encode(v)) + overhead}
		x.version.Deleted = true
		x.version.References = slices.Clone(v.References)
		for i, ref := range v.References {
			to, err := s.FindVersion(QualifyLike(ref.Subject, v.Subject), ref.Version, WithDeleted)
			if err == nil && ContextOf(to.Subject) == defaultContext {
				x.version.References[i] = Reference{ref.Name, retiredPrefix + strconv.Itoa(int(to.ID)), 1}
			}
		}
		r.byID[id], r.byGUID[x.guid] = x, id
		r.order = append(r.order, id)
		r.bytes += x.bytes
	}
	for r.bytes > maxRetiredBytes {
		r.remove(r.order[0])
		r.order = r.order[1:]
	}
	return r
}

// remove forgets a retired schema, if there is one with the id.
func (r *retired) remove(id int32) {
	x := r.byID[id]
	if x == nil {
		return
	}
	if r.byGUID[x.guid] == id {
		delete(r.byGUID, x.guid)
	}
	delete(r.byID, id)
	r.bytes -= x.bytes
}

// find returns the retired schema with an id as a list, or nil.
func (r *retired) find(id int32) []*Version {
	if x := r.byID[id]; x != nil && r.isShown {
		return []*Version{&x.version}
	}
	return nil
}

// findRetiredSubject returns the version that a reference of a retired schema stands for, or nil.
func (s *State) findRetiredSubject(subject string, number int32) *Version {
	digits, ok := strings.CutPrefix(subject, retiredPrefix)
	if !ok || !s.retired.isShown || number != 1 {
		return nil
	}
	id, err := strconv.ParseInt(digits, 10, 32)
	if err != nil {
		return nil
	}
	found, err := s.FindID(int32(id), "")
	if err != nil {
		return nil
	}
	v := *found[0]
	v.Subject, v.Number = subject, number
	return &v
}
