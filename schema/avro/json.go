package avro

import (
	"slices"
	"strconv"

	"weir/internal/text/java"
	"weir/schema"
)

// A Value is a value of a JSON text. It keeps the order of the members of objects, because the
// registry returns them in this order.
type Value struct {
	kind    valueKind
	text    string         // a string, or a number as Java writes it
	items   []Value        // the elements of a list, or the values of an object
	names   []string       // the names of the members of an object
	members map[string]int // positions by name, of an object with many members
}

type valueKind uint8

const (
	null valueKind = iota
	boolean
	integer
	float
	text
	list
	object
)

// manyMembers is the number of members from which on an object has an index.
const manyMembers = 16

// position returns the position of a member of an object, or -1.
func (v *Value) position(name string) int {
	if v.members == nil {
		return slices.Index(v.names, name)
	}
	if i, ok := v.members[name]; ok {
		return i
	}
	return -1
}

// member returns a member of an object, or nil if v is no object or lacks the member.
func (v *Value) member(name string) *Value {
	if i := v.position(name); i >= 0 {
		return &v.items[i]
	}
	return nil
}

// set adds a member to an object. A member of the same name is replaced, at its position.
func (v *Value) set(name string, member Value) {
	if i := v.position(name); i >= 0 {
		v.items[i] = member
		return
	}
	if len(v.names) == manyMembers {
		v.members = map[string]int{}
		for i, earlier := range v.names {
			v.members[earlier] = i
		}
	}
	if v.members != nil {
		v.members[name] = len(v.names)
	}
	v.names = append(v.names, name)
	v.items = append(v.items, member)
}

// Text returns a string, and whether v is one.
func (v *Value) Text() (s string, ok bool) {
	if v == nil || v.kind != text {
		return "", false
	}
	return v.text, true
}

// Int returns an integer, and whether v is one that fits.
func (v *Value) Int() (n int32, ok bool) {
	if v == nil || v.kind != integer {
		return 0, false
	}
	wide, err := strconv.ParseInt(v.text, 10, 32)
	return int32(wide), err == nil
}

// newFloat returns a number with a fraction or an exponent. bits is 32 or 64.
func newFloat(f float64, bits int) Value {
	return Value{kind: float, text: java.FormatFloat(f, bits)}
}

// appendTo writes v without white space.
func (v *Value) appendTo(out []byte) []byte {
	switch v.kind {
	case text:
		return schema.AppendQuoted(out, v.text)
	case float:
		if last := v.text[len(v.text)-1]; last < '0' || last > '9' {
			// JSON has no infinity, so it is written as a string.
			return schema.AppendQuoted(out, v.text)
		}
	case list:
		out = append(out, '[')
		for i := range v.items {
			out = v.items[i].appendTo(appendComma(out, i))
		}
		return append(out, ']')
	case object:
		out = append(out, '{')
		for i := range v.items {
			out = append(schema.AppendQuoted(appendComma(out, i), v.names[i]), ':')
			out = v.items[i].appendTo(out)
		}
		return append(out, '}')
	}
	return append(out, v.text...)
}

// String returns v as JSON.
func (v *Value) String() string { return string(v.appendTo(nil)) }

// appendComma writes a comma if this is not the first element.
func appendComma(out []byte, position int) []byte {
	if position > 0 {
		out = append(out, ',')
	}
	return out
}

// sorted returns v with the members of all objects sorted by name.
func (v *Value) sorted() Value {
	out := *v
	switch v.kind {
	case list:
		out.items = slices.Clone(v.items)
	case object:
		out = v.sortMembers()
	}
	for i := range out.items {
		out.items[i] = out.items[i].sorted()
	}
	return out
}

// sortMembers returns an object with its own members sorted by name.
func (v *Value) sortMembers() Value {
	out := Value{kind: object}
	for _, name := range slices.SortedFunc(slices.Values(v.names), schema.CompareText) {
		out.set(name, *v.member(name))
	}
	return out
}
