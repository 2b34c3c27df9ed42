package protobuf

import (
	"encoding/binary"
	"errors"
	"slices"
)

// A record specifies its message type by an index: the position of a message in the file, then that of
// a message inside it, and so on. Their number comes first, and the number 0 alone means the first message.
//
//  1. Positions count the messages that the schema's text declares, as in Confluent's registry. That
//     includes declared map entries, which the text of a registered descriptor has. Groups follow them.
//  2. The entry type that a map<,> field implies has no position.
//  3. Some serializers take positions from the compiler's descriptor instead, where implied entries and
//     groups are among the messages. The stored text does not say where, so each of them may have moved
//     any message by one position. An index is ambiguous if that lets it mean another message.
//  4. Some serializers do not count declared entries: Confluent's for JavaScript, and that for Java if it
//     normalizes schemas.

// MessageType is a message type at its position.
type MessageType struct {
	Name   string        // with the package
	Nested []MessageType // defined inside the type

	isEntry bool // of a map, so no record has this type
	isGroup bool
	implied int // the number of map<,> fields and groups
}

// ListMessageTypes returns the message types at the top level of a schema.
func ListMessageTypes(text string) ([]MessageType, error) {
	f, err := parseAny(text)
	if err != nil {
		return nil, err
	}
	if f.packageName == "" {
		return listMessageTypes("", f.messages), nil
	}
	return listMessageTypes(f.packageName+".", f.messages), nil
}

func listMessageTypes(scope string, messages []*message) (types []MessageType) {
	for _, m := range messages {
		t := MessageType{Name: scope + m.name, isEntry: m.isMapEntry()}
		t.Nested = listMessageTypes(t.Name+".", m.messages)
		groups := slices.Clip(m.groups)
		for _, o := range m.oneofs {
			groups = append(groups, o.groups...)
		}
		for _, g := range groups {
			t.Nested = append(t.Nested, MessageType{Name: t.Name + "." + g.name, isGroup: true})
			t.implied++
		}
		for _, f := range m.fields {
			if f.key != "" {
				t.implied++
			}
		}
		types = append(types, t)
	}
	return types
}

// EachIndex calls visit with the name and the encoded index of each type that a record can have.
func EachIndex(types []MessageType, visit func(name string, index []byte)) {
	eachIndex(types, 1, nil, visit)
}

func eachIndex(types []MessageType, depth int64, outer []byte, visit func(string, []byte)) {
	for position, t := range types {
		path := binary.AppendVarint(slices.Clip(outer), int64(position))
		switch {
		case t.isEntry:
		case depth == 1 && position == 0:
			visit(t.Name, []byte{0})
		default:
			visit(t.Name, append(binary.AppendVarint(nil, depth), path...))
		}
		eachIndex(t.Nested, depth+1, path, visit)
	}
}

// maxIndex limits the positions of an index, as Protobuf's library for Java limits nesting.
const maxIndex = 100

var (
	errNoIndex     = errors.New("it has no message index")
	errUnknownType = errors.New("it refers to a message that is not in the schema")
	errEntryType   = errors.New("it refers to a map entry instead of a message")
)

// CutIndex returns the encoded positions of the index at the beginning of data, and the data after it.
func CutIndex(data []byte) (positions, rest []byte, err error) {
	depth, start := binary.Varint(data)
	if start <= 0 || depth < 0 || depth > maxIndex {
		return nil, nil, errNoIndex
	}
	if depth == 0 {
		depth, start = 1, 0 // the number doubles as the position
	}
	end := start
	for range depth {
		position, size := binary.Varint(data[end:])
		if size <= 0 || position < 0 {
			return nil, nil, errUnknownType
		}
		end += size
	}
	return data[start:end], data[end:], nil
}

// ReadIndex returns the name of the type that the index at the beginning of data selects by rules 1 and 2,
// and the data after the index.
func ReadIndex(types []MessageType, data []byte) (name string, rest []byte, isAmbiguous bool, err error) {
	positions, rest, err := CutIndex(data)
	if err != nil {
		return "", nil, false, err
	}
	file := MessageType{Nested: types}
	found := &file
	for path := positions; len(path) > 0; {
		position, size := binary.Varint(path)
		if position >= int64(len(found.Nested)) {
			return "", nil, false, errUnknownType
		}
		found, path = &found.Nested[position], path[size:]
	}
	if found.isEntry {
		return "", nil, false, errEntryType
	}
	meanings := 0
	file.eachMeaning(positions, true, func(string) { meanings++ })
	return found.Name, rest, meanings > 1, nil
}

// EachMeaning calls visit with each type that the positions of CutIndex can mean by any rule. It may
// repeat a type.
func EachMeaning(types []MessageType, positions []byte, visit func(name string)) {
	file := MessageType{Nested: types}
	file.eachMeaning(positions, true, visit)
	file.eachMeaning(positions, false, visit)
}

// eachMeaning visits the types that positions inside t can mean by rule 3.
func (t *MessageType) eachMeaning(positions []byte, countsEntries bool, visit func(string)) {
	if len(positions) == 0 {
		visit(t.Name)
		return
	}
	position, size := binary.Varint(positions)
	var own int64 // the position of the next type
	for i := range t.Nested {
		inner := &t.Nested[i]
		if !inner.isEntry && (own <= position || inner.isGroup) && position <= own+int64(t.implied) {
			inner.eachMeaning(positions[size:], countsEntries, visit)
		}
		if countsEntries || !inner.isEntry {
			own++
		}
	}
}
