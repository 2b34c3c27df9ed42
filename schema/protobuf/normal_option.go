package protobuf

import (
	"cmp"
	"slices"
	"strings"
)

func sortOptions(options []option) {
	slices.SortStableFunc(options, func(a, b option) int { return cmp.Compare(a.name, b.name) })
}

// normalizeOptions returns options in the order of their names. If the definition of an extension
// is known, there is one option for it, with the values of all its parts.
func normalizeOptions(options []option) []option {
	if len(options) == 0 {
		return nil
	}
	out := make([]option, 0, len(options))
	positions := map[*scope]int{}
	joined := map[*scope]*joinedMessage{}
	for _, o := range options {
		if o.definition == nil {
			out = append(out, o)
			continue
		}
		o.name = strings.Join(o.definition.names(false), ".")
		for _, p := range slices.Backward(o.path) {
			o.value = value{kind: messageValue, entries: []entry{{p.name, o.value}}}
		}
		o.path = nil
		if o.definition.extension.label == "repeated" {
			out = append(out, o)
			continue
		}
		if _, isThere := positions[o.definition]; !isThere {
			positions[o.definition] = len(out)
			joined[o.definition] = newJoinedMessage(o.definition.extension)
			out = append(out, o)
		}
		joined[o.definition].add(o.value)
		out[positions[o.definition]].value = o.value
	}
	for definition, at := range positions {
		if out[at].value.kind == messageValue {
			out[at].value.entries = joined[definition].entries
		}
	}
	for i := range out {
		out[i].value = normalizeValue(out[i].value)
	}
	sortOptions(out)
	return out
}

// joinedMessage has the fields of several messages. If several of them have a repeated field, it
// has all their values. A value that two of them have is there once. Of other fields, the last
// value is valid, or all values together if they are messages.
type joinedMessage struct {
	definition *message // nil if it is unknown
	entries    []entry
	positions  map[string]int  // of entries, by key
	isSeen     map[string]bool // by key and value
	inner      map[string]*joinedMessage
}

// newJoinedMessage returns a message without fields that can be a value of a field.
func newJoinedMessage(f *field) *joinedMessage {
	j := &joinedMessage{
		positions: map[string]int{}, isSeen: map[string]bool{}, inner: map[string]*joinedMessage{},
	}
	if f.kind.definition != nil {
		j.definition = f.kind.definition.message
	}
	return j
}

func (j *joinedMessage) add(message value) {
	var added []string
	for _, e := range message.entries {
		at, isThere := j.positions[e.key]
		if !isThere {
			at = len(j.entries)
			j.positions[e.key] = at
			j.entries = append(j.entries, entry{e.key, value{kind: listValue}})
		}
		list := &j.entries[at].value.list
		if isThere && len(*list) == 1 {
			if f := j.findSingle(e.key); f != nil {
				(*list)[0] = j.joinSingle(f, (*list)[0], e.value)
				continue
			}
		}
		for _, v := range listValues(e.value) {
			p := &printer{}
			p.writeValue(&v)
			text := e.key + ":" + string(p.out)
			if !j.isSeen[text] {
				*list = append(*list, v)
				added = append(added, text)
			}
		}
	}
	for _, text := range added {
		j.isSeen[text] = true
	}
}

// findSingle returns the definition of a field that can have only one value, or nil.
func (j *joinedMessage) findSingle(name string) *field {
	if j.definition == nil {
		return nil
	}
	isWanted := func(f *field) bool {
		return f.name == name && f.label != "repeated" && f.key == ""
	}
	if at := slices.IndexFunc(j.definition.fields, isWanted); at >= 0 {
		return j.definition.fields[at]
	}
	for _, o := range j.definition.oneofs {
		if at := slices.IndexFunc(o.fields, isWanted); at >= 0 {
			return o.fields[at]
		}
	}
	return nil
}

// joinSingle returns the value of a field that has a new value beside an old one.
func (j *joinedMessage) joinSingle(f *field, old, added value) value {
	if old.kind != messageValue || added.kind != messageValue {
		delete(j.inner, f.name)
		return added
	}
	inner := j.inner[f.name]
	if inner == nil {
		inner = newJoinedMessage(f)
		inner.add(old)
		j.inner[f.name] = inner
	}
	inner.add(added)
	return value{kind: messageValue, entries: inner.entries}
}

// listValues returns the values of a list, or the value itself.
func listValues(v value) []value {
	if v.kind == listValue {
		return v.list
	}
	return []value{v}
}

// normalizeValue returns a value with the fields of messages in the order of their names. A list
// with one value inside another value is written without brackets.
func normalizeValue(v value) value {
	switch v.kind {
	case wordValue:
		v.text = normalizeNumber(v.text)
	case listValue:
		list := make([]value, len(v.list))
		for i := range v.list {
			list[i] = normalizeInner(v.list[i])
		}
		v.list = list
	case messageValue:
		entries := make([]entry, len(v.entries))
		for i, e := range v.entries {
			entries[i] = entry{e.key, normalizeInner(e.value)}
		}
		slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
		v.entries = entries
	}
	return v
}

func normalizeInner(v value) value {
	v = normalizeValue(v)
	if v.kind == listValue && len(v.list) == 1 {
		return v.list[0]
	}
	return v
}
