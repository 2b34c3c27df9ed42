package mask

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
)

var errNotJSON = errors.New("not valid JSON")

// maskJSON masks a JSON text, see close for the result. The text is checked strictly, because a
// lenient consumer could read a field where the editor sees none.
func (m *editor) maskJSON(paths []path, text []byte) (masked []byte, changed bool, err error) {
	m.reset(text)
	s := m.shapeFor(paths)
	if !m.maskShaped(s, paths) {
		end := m.maskValue(0, 0, m.begin(paths))
		if end < 0 || scanSpace(text, end) != len(text) {
			return nil, false, errNotJSON
		}
		if s.isOutdated() && !m.hasLargeChange && len(text) <= maxKept {
			s.learn(text, m.edits)
			s.ends = append(s.ends[:0], m.ends...)
		}
	}
	masked, changed = m.close()
	return masked, changed, nil
}

// maskValue reads a value like scanValue, and masks the fields in it.
func (m *editor) maskValue(at, depth int, l level) int {
	if l.start == l.end { // no path leads into the value
		return scanValue(m.in, at, depth)
	}
	at = scanSpace(m.in, at)
	if at < len(m.in) && (m.in[at] == '{' || m.in[at] == '[') {
		return m.maskMembers(at, depth+1, l, nil)
	}
	return scanValue(m.in, at, depth)
}

// maskMembers masks an object or a list. The action each applies to all elements of a list. If it
// is nil, the paths of the level around select the members.
func (m *editor) maskMembers(at, depth int, around level, each *action) int {
	in := m.in
	if depth > maxNesting {
		return -1
	}
	end := closingOf(in[at])
	start := at + 1 // of a member, with the white space before it
	if at = scanSpace(in, start); at < len(in) && in[at] == end {
		return at + 1
	}
	isLabeled := end == '}' && bytes.HasPrefix(in[at:], []byte(`"@type"`))
	anyKept := false // of the members so far
	for {
		isRemoved := false
		if end == '}' {
			at, isRemoved = m.maskJSONField(start, depth, around, isLabeled)
		} else {
			at, isRemoved = m.maskJSONElement(start, depth, around, each)
		}
		switch {
		case at < 0:
			return -1
		case !isRemoved:
			anyKept = true
		case anyKept:
			m.removeMember(start-1, at) // with the comma before it
		default:
			m.removeMember(start, at)
		}
		at = scanSpace(in, at)
		switch {
		case at >= len(in):
			return -1
		case in[at] == end:
			return at + 1
		case in[at] != ',':
			return -1
		}
		start = at + 1
		if !anyKept { // the member was removed, and the comma goes with it
			m.from = start
			m.edits[len(m.edits)-1].end = start
		}
	}
}

// removeMember removes a part of the text.
func (m *editor) removeMember(start, end int) {
	m.cut(start, end)
	m.edits = append(m.edits, edit{start: start, end: end})
}

// maskJSONField reads a field of an object, and masks it if a path leads there. isLabeled says that
// the object begins with @type.
func (m *editor) maskJSONField(at, depth int, around level, isLabeled bool) (end int, isRemoved bool) {
	name, value := scanName(m.in, at)
	if value < 0 {
		return -1, false
	}
	text := m.in[name.start+1 : name.end-1]
	if name.hasEscapes {
		text = unescape(m.in[name.start:name.end])
	}
	r := plain
	if isLabeled && string(text) == wrapped {
		r = wrapper
	} else if around.initials&initialOf(text) == 0 {
		return scanValue(m.in, value, depth), false
	}
	l, a := m.enterNamed(around, r, string(text))
	end = m.maskMember(value, depth, l, a)
	m.leave(l)
	return end, a != nil && a.kind == remove
}

// maskJSONElement masks an element of a list, if a path leads to it or each is not nil.
func (m *editor) maskJSONElement(at, depth int, around level, each *action) (end int, isRemoved bool) {
	if each != nil {
		return m.maskMember(at, depth, level{}, each), false
	}
	l, a := m.enterElement(around)
	end = m.maskMember(at, depth, l, a)
	m.leave(l)
	return end, a != nil && a.kind == remove
}

// maskMember reads the value of a field or an element, to which an action may apply.
func (m *editor) maskMember(at, depth int, l level, a *action) int {
	switch {
	case a == nil:
		return m.maskValue(at, depth, l)
	case a.kind == remove:
		return scanValue(m.in, at, depth)
	}
	return m.changeValue(at, depth, a)
}

// unescape returns the content of a valid JSON string.
func unescape(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // scanText has checked it
	return []byte(text)
}

// changeValue reads a value, and replaces or hashes it.
func (m *editor) changeValue(at, depth int, a *action) int {
	start := scanSpace(m.in, at)
	if start < len(m.in) && m.in[start] == '[' && a.kind == hashValue {
		return m.maskMembers(start, depth+1, level{}, a)
	}
	end := scanValue(m.in, start, depth)
	if end < 0 {
		return -1
	}
	// The value in the next text with the same shape may not be null.
	m.edits = append(m.edits, edit{action: a, start: start, end: end})
	m.hasLargeChange = m.hasLargeChange || m.in[start] == '{' || m.in[start] == '['
	m.replaceValue(start, end, a)
	return end
}

// replaceValue replaces or hashes the value from start to end. Null stays null.
func (m *editor) replaceValue(start, end int, a *action) {
	old := m.in[start:end]
	if old[0] == 'n' {
		return
	}
	m.cut(start, end)
	switch {
	case a.kind == replace && old[0] == '"':
		m.out = append(m.out, a.text...)
	case a.kind == replace:
		m.out = append(m.out, a.other...)
	case old[0] == 't', old[0] == 'f': // a hash of two possible values would hide nothing
		m.out = append(m.out, "false"...)
	case old[0] == '"':
		m.appendHash(unescape(old))
	case old[0] == '{':
		m.appendHash(old)
	default:
		m.out = strconv.AppendUint(m.out, m.hasher.hashNumber(old), 10)
	}
}

func (m *editor) appendHash(value []byte) {
	m.out = append(m.out, '"')
	m.out = m.hasher.appendText(m.out, value)
	m.out = append(m.out, '"')
}
