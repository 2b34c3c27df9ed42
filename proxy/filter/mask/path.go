package mask

import (
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"weir/schema/fieldpath"
)

// path selects fields of a record. Lists are transparent: a.b is also the field b of each element
// of the list a. A path selects at least the fields that it has in a condition of package where.
type path struct {
	segments []fieldpath.Step
	action   action
	message  string // see Rule.Message
	// yields is set for JSONPath and JSON Pointer. A path with dots takes precedence over them, as
	// docs/reference/filters/mask.md promises: its action may hide more.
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
	isCounted bool  // the current field has matched as a field of another Protobuf type
}

// level is the part of tracker.positions for a value.
type level struct {
	start, end int
	// A bit for the first letter of each name that a path expects here. Most fields of a record are
	// in no path, and that letter alone excludes them.
	initials uint64
}

// initialOf returns the bits of a name in level.initials. Names that can match have one in common.
func initialOf[T string | []byte](name T) uint64 {
	if len(name) == 0 || name[0] >= utf8.RuneSelf || name[0] == '_' { // _id is Id in lowerCamelCase
		return ^uint64(0)
	}
	return 1 << ((name[0] | 0x20) % 64)
}

// begin returns the level of a whole record.
func (t *tracker) begin(paths []path) level {
	t.follow(paths)
	return t.enterRecord(0, len(paths))
}

// follow begins with a record, without its level.
func (t *tracker) follow(paths []path) {
	t.paths = paths
	t.positions = t.positions[:0]
	t.ends = append(t.ends[:0], make([]int, len(paths))...)
}

// enterRecord returns the level of a whole record for a range of the paths.
func (t *tracker) enterRecord(from, to int) level {
	start := len(t.positions)
	for i := from; i < to; i++ {
		t.add(start, position{i, 0})
	}
	return t.levelFrom(start)
}

// levelFrom returns the level of the positions from start on.
func (t *tracker) levelFrom(start int) level {
	l := level{start: start, end: len(t.positions)}
	for _, p := range t.positions[start:] {
		s := &t.paths[p.path].segments[p.step]
		if s.Kind != fieldpath.Field {
			l.initials = ^uint64(0)
		}
		l.initials |= initialOf(s.Name)
	}
	return l
}

// leave forgets a level and those below it.
func (t *tracker) leave(l level) { t.positions = t.positions[:l.start] }

// add adds a position to the level that begins at start.
func (t *tracker) add(start int, p position) {
	if slices.Contains(t.positions[start:], p) {
		return // nested lists would otherwise double the positions each time
	}
	t.positions = append(t.positions, p)
	if t.paths[p.path].segments[p.step].Kind == fieldpath.AnyPath { // it may stand for no step
		t.add(start, position{p.path, p.step + 1})
	}
}

// enterField returns the level of a field in a value of the level around. The field can have several
// names. If a path ends here, it returns the action of the first such path.
func (t *tracker) enterField(around level, names ...string) (level, *action) {
	for _, name := range names {
		if around.initials&initialOf(name) != 0 {
			return t.enterNamed(around, plain, names...)
		}
	}
	return level{start: len(t.positions), end: len(t.positions)}, nil
}

// role says whether paths can omit a field.
type role uint8

const (
	plain   role = iota
	wrapper      // it may only wrap the value that a path means
	label        // a wrapper that is no field of its own, around fields or elements: a final * means those
)

// enterNamed is enterField for a field with a role.
func (t *tracker) enterNamed(around level, r role, names ...string) (level, *action) {
	start := len(t.positions)
	found := len(t.paths)
	for i := around.start; i < around.end; i++ {
		p := t.positions[i]
		steps := t.paths[p.path].segments[p.step:]
		if r != plain || steps[0].Kind == fieldpath.AnyPath {
			t.add(start, p)
		}
		switch steps[0].Kind {
		case fieldpath.AnyPath:
		case fieldpath.AnyName, fieldpath.AnyMember:
			if r != label || len(steps) > 1 {
				found = t.step(start, p, found)
			}
		default:
			if n := countSteps(names, steps); n > 0 {
				found = t.step(start, position{p.path, p.step + n - 1}, found)
			}
		}
	}
	return t.finish(start, found)
}

// countSteps returns the number of steps that the first matching name covers, or 0.
func countSteps(names []string, steps []fieldpath.Step) int {
	for _, name := range names {
		if initialOf(name)&initialOf(steps[0].Name) == 0 {
			continue
		}
		if strings.EqualFold(name, steps[0].Name) {
			return 1
		}
		if m := fieldpath.MatchName(name, steps); m.Steps > 0 {
			return m.Steps
		}
	}
	return 0
}

// wrapped is the field that package where looks through in {"@type": ..., "value": ...}.
const wrapped = "value"

// passWrapper returns a level in which paths may also have passed that field, unless they end with it.
func (t *tracker) passWrapper(around level) level {
	start := len(t.positions)
	for _, p := range t.positions[around.start:around.end] {
		t.add(start, p)
		if steps := t.paths[p.path].segments[p.step:]; len(steps) > 1 && strings.EqualFold(steps[0].Name, wrapped) {
			t.add(start, position{p.path, p.step + 1})
		}
	}
	return t.levelFrom(start)
}

// enterKey is enterField for an entry of a map, which may be shown as such an object.
func (t *tracker) enterKey(around level, key []byte) (level, *action) {
	if string(key) == wrapped {
		return t.enterNamed(around, wrapper, wrapped)
	}
	return t.enterField(around, string(key))
}

// enterElement is enterField for an element of a list. An index selects all elements, because a
// producer may change their order.
func (t *tracker) enterElement(around level) (level, *action) {
	return t.enterUnnamed(around, true, false)
}

// enterUnnamed is enterElement for a value that may only wrap the list or object that a path means.
func (t *tracker) enterUnnamed(around level, isElement, mayWrap bool) (level, *action) {
	start := len(t.positions)
	found := len(t.paths)
	for i := around.start; i < around.end; i++ {
		p := t.positions[i]
		s := &t.paths[p.path].segments[p.step]
		if s.Kind != fieldpath.AnyMember || mayWrap {
			t.add(start, p)
		}
		if s.Kind == fieldpath.AnyMember || s.Kind == fieldpath.AnyName || isElement && isIndex(s) {
			found = t.step(start, p, found)
		}
	}
	return t.finish(start, found)
}

// isIndex reports whether a step can select an element, as the 0 in cards[0] and cards.0 does.
func isIndex(s *fieldpath.Step) bool {
	return s.Kind == fieldpath.Index || s.Name != "" && isDigit(s.Name[0]) && strings.Trim(s.Name, "0123456789") == ""
}

// step takes the next step of the path at p. If the path ends here, step returns it, unless found
// takes precedence.
func (t *tracker) step(start int, p position, found int) int {
	if p.step+1 == len(t.paths[p.path].segments) {
		if !t.isCounted {
			t.ends[p.path]++
			t.paths[p.path].matches++
		}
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
