package state

import (
	"cmp"
	"maps"
	"slices"
)

// index finds the versions of all schemas by subject, by id and by content.
type index struct {
	subjects subjects
	contexts contexts
	guids    map[GUID][]*Version
	retired  retired

	// Identities keeps what comparisons of schemas need to know of the versions. Without it, each
	// comparison parses the texts again.
	Identities Cache
}

// subjects has the versions of each subject by its full name. They are sorted, and some are
// deleted.
type subjects map[string][]*Version

// context has the ids of a context.
type context struct {
	versions  map[int32][]*Version // by id
	ids       map[content]int32
	highestID int32
}

type contexts map[string]*context

// findOrAdd returns a context, and adds it if it does not exist.
func (all contexts) findOrAdd(name string) *context {
	c := all[name]
	if c == nil {
		c = &context{versions: map[int32][]*Version{}, ids: map[content]int32{}}
		all[name] = c
	}
	return c
}

// findOwner returns a version that has the same id in the same context, or nil.
func (all contexts) findOwner(v *Version) *Version {
	name, _ := splitSubject(v.Subject)
	if c := all[name]; c != nil && len(c.versions[v.ID]) > 0 {
		return c.versions[v.ID][0]
	}
	return nil
}

// addVersion adds a version, or replaces the version with the same number.
func (x *index) addVersion(v *Version) {
	x.removeVersion(v.Subject, v.Number)
	versions := x.subjects[v.Subject]
	position, _ := findVersion(versions, v.Number)
	x.subjects[v.Subject] = slices.Insert(versions, position, v)

	name, _ := splitSubject(v.Subject)
	x.retired.remove(contextID{name, v.ID}) // fixtures and imports bring their ids back
	c := x.contexts.findOrAdd(name)
	if same := c.versions[v.ID]; len(same) > 0 && same[0].Text == v.Text {
		v.Text = same[0].Text // one copy of the text is enough
	}
	c.versions[v.ID] = append(c.versions[v.ID], v)
	guid := v.GUID()
	x.guids[guid] = append(x.guids[guid], v)
	key := v.content()
	if id, found := c.ids[key]; !found || v.ID < id {
		c.ids[key] = v.ID
	}
	c.highestID = max(c.highestID, v.ID)
}

// removeVersion forgets a version. Its id stays taken.
func (x *index) removeVersion(subject string, number int32) {
	versions := x.subjects[subject]
	position, found := findVersion(versions, number)
	if !found {
		return
	}
	v := versions[position]
	if x.Identities != nil {
		x.Identities.Delete(v)
	}
	if len(versions) == 1 {
		delete(x.subjects, subject)
	} else {
		x.subjects[subject] = slices.Delete(versions, position, position+1)
	}
	isRemoved := func(other *Version) bool { return other == v }
	removeFrom(x.guids, v.GUID(), isRemoved)
	name, _ := splitSubject(subject)
	c := x.contexts[name]
	removeFrom(c.versions, v.ID, isRemoved)
	if len(c.versions[v.ID]) > 0 {
		return
	}
	if key := v.content(); c.ids[key] == v.ID {
		delete(c.ids, key)
	}
}

// removeDeleted removes the deleted versions of a subject, a context or the whole registry.
func (x *index) removeDeleted(owner string) {
	owner = CleanSubject(owner)
	if NameInContext(owner) != "" {
		for _, v := range OnlyDeleted.filter(x.subjects[owner]) {
			x.removeVersion(owner, v.Number)
		}
		return
	}
	// Thousands of subjects can share a schema, so each list is searched only once.
	isRemoved := func(v *Version) bool { return v.Deleted && belongsTo(v.Subject, owner) }
	for name := range x.subjects {
		removeFrom(x.subjects, name, isRemoved)
	}
	for guid := range x.guids {
		removeFrom(x.guids, guid, isRemoved)
	}
	for _, c := range x.contexts {
		for id := range c.versions {
			removeFrom(c.versions, id, isRemoved)
		}
		maps.DeleteFunc(c.ids, func(_ content, id int32) bool { return len(c.versions[id]) == 0 })
	}
	if x.Identities != nil {
		x.Identities.Clear()
	}
}

// removeFrom removes versions from the list with a key.
func removeFrom[Key comparable](lists map[Key][]*Version, key Key, isRemoved func(*Version) bool) {
	rest := slices.DeleteFunc(lists[key], isRemoved)
	lists[key] = rest
	if len(rest) == 0 {
		delete(lists, key)
	}
}

// findVersion returns the position of a version, or the position that it would have.
func findVersion(versions []*Version, number int32) (position int, found bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int {
		return cmp.Compare(v.Number, n)
	})
}

// Subjects returns the names of all subjects in the selection, sorted. A subject is deleted if all
// its versions are.
func (x *index) Subjects(selection Selection) []string {
	var names []string
	for name, versions := range x.subjects {
		isActive := slices.ContainsFunc(versions, OnlyActive.includes)
		if selection == WithDeleted || isActive == (selection == OnlyActive) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Contexts returns the names of all contexts, sorted. The default context always exists. Those of
// retired schemas count, because clients search the listed contexts for an id.
func (x *index) Contexts() []string {
	names := slices.AppendSeq([]string{defaultContext}, maps.Keys(x.contexts))
	if x.retired.isShown {
		names = slices.AppendSeq(names, maps.Keys(x.retired.sizes))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// HighestID returns the highest id of a subject's context.
func (x *index) HighestID(subject string) int32 {
	name, _ := splitSubject(subject)
	if c := x.contexts[name]; c != nil {
		return c.highestID
	}
	return 0
}

// FindGUID returns the versions that have a schema.
func (x *index) FindGUID(id GUID) []*Version {
	if earlier, ok := x.retired.byGUID[id]; ok && len(x.guids[id]) == 0 {
		return x.retired.find(earlier)
	}
	return x.guids[id]
}
