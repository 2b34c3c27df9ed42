package mask

import (
	"sync/atomic"

	"weir/schema/fieldpath"
)

// path selects fields of a record. Lists are transparent: a.b is also the field b of each element
// of the list a.
type path struct {
	segments []fieldpath.Step
	action   action
	// yields is set for JSONPath and JSON Pointer. A path with dots takes precedence over them, as
	// docs/filters/mask.md promises: its action may hide more.
	yields bool
	// Each response has its own copy of a path. It counts fields in matches, and adds them to total
	// once for each partition, so that connections do not contend for each record.
	matches int
	total   *atomic.Int64
}

// position is a path whose first steps lead to the current value.
type position struct{ path, step int }

// tracker follows paths through the fields of a record.
type tracker struct {
	paths []path
	// The positions of the current value, after those of the values around it.
	positions []position
	ends      []int // how often each path has matched in the record
}

// level is the part of tracker.positions for a value.
type level struct {
	start, end int
	// A bit for the length, modulo 64, of each name that a path expects here. Most fields of a
	// record are in no path, and their length alone excludes them.
	lengths uint64
}

// mayEnter reports whether a path can lead into a field whose name has n bytes.
func (l level) mayEnter(n int) bool { return l.lengths&(1<<(n%64)) != 0 }

// begin returns the level of a whole record.
func (t *tracker) begin(paths []path) level {
	t.paths = paths
	t.positions = t.positions[:0]
	t.ends = t.ends[:0]
	for i := range paths {
		t.ends = append(t.ends, 0)
		t.add(0, position{i, 0})
	}
	return t.levelFrom(0)
}

// levelFrom returns the level of the positions from start on.
func (t *tracker) levelFrom(start int) level {
	l := level{start: start, end: len(t.positions)}
	for _, p := range t.positions[start:] {
		s := &t.paths[p.path].segments[p.step]
		if s.Kind != fieldpath.Field {
			l.lengths = ^uint64(0)
		}
		l.lengths |= 1 << (len(s.Name) % 64)
	}
	return l
}

// leave forgets a level and those below it.
func (t *tracker) leave(l level) { t.positions = t.positions[:l.start] }

// add adds a position to the level that begins at start.
func (t *tracker) add(start int, p position) {
	for _, known := range t.positions[start:] {
		if known == p {
			return // nested lists would otherwise double the positions each time
		}
	}
	t.positions = append(t.positions, p)
	if t.paths[p.path].segments[p.step].Kind == fieldpath.AnyPath { // it may stand for no step
		t.add(start, position{p.path, p.step + 1})
	}
}

// enterField returns the level of a field in a value of the level around. If a path ends here, it
// returns the action of the first such path.
func (t *tracker) enterField(around level, name []byte) (level, *action) {
	return t.enterAliased(around, name, nil)
}

// enterAliased is enterField for a field with a second name, unless alias is nil.
func (t *tracker) enterAliased(around level, name, alias []byte) (level, *action) {
	start := len(t.positions)
	found := len(t.paths)
	for i := around.start; i < around.end; i++ {
		p := t.positions[i]
		s := &t.paths[p.path].segments[p.step]
		switch {
		case s.Kind == fieldpath.AnyPath:
			t.add(start, p)
		case s.Kind == fieldpath.AnyName, s.Kind == fieldpath.AnyMember,
			s.Name == string(name), alias != nil && s.Name == string(alias):
			found = t.step(start, p, found)
		}
	}
	return t.finish(start, found)
}

// enterElement is enterField for an element of a list. An index selects all elements, because a
// producer may change their order.
func (t *tracker) enterElement(around level) (level, *action) { return t.enterUnnamed(around, false) }

// enterUnnamed is enterElement for a value that may only wrap the list or object that a path means.
func (t *tracker) enterUnnamed(around level, mayWrap bool) (level, *action) {
	start := len(t.positions)
	found := len(t.paths)
	for i := around.start; i < around.end; i++ {
		p := t.positions[i]
		kind := t.paths[p.path].segments[p.step].Kind
		isElement := kind == fieldpath.AnyMember || kind == fieldpath.Index
		if !isElement || mayWrap {
			t.add(start, p)
		}
		if isElement || kind == fieldpath.AnyName {
			found = t.step(start, p, found)
		}
	}
	return t.finish(start, found)
}

// step takes the next step of the path at p. If the path ends here, step returns it, unless found
// takes precedence.
func (t *tracker) step(start int, p position, found int) int {
	if p.step+1 == len(t.paths[p.path].segments) {
		t.ends[p.path]++
		t.paths[p.path].matches++
		if found < len(t.paths) && t.paths[found].yields != t.paths[p.path].yields {
			if t.paths[found].yields {
				return p.path
			}
			return found
		}
		return min(found, p.path)
	}
	t.add(start, position{p.path, p.step + 1})
	return found
}

func (t *tracker) finish(start, found int) (level, *action) {
	l := t.levelFrom(start)
	if found < len(t.paths) {
		return l, &t.paths[found].action
	}
	return l, nil
}
