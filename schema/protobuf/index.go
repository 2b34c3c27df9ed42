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

// MessageType is a message type at its position.
type MessageType struct {
	Name   string        // with the package
	Nested []MessageType // defined inside the type

	isEntry bool // of a map, so no record has this type
	implied int  // the number of map<,> fields and groups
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
			t.Nested = append(t.Nested, MessageType{Name: t.Name + "." + g.name})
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

// ReadIndex returns the name of the type that the index at the beginning of data selects, and the data
// after the index.
func ReadIndex(types []MessageType, data []byte) (name string, rest []byte, isAmbiguous bool, err error) {
	depth, size := binary.Varint(data)
	if size <= 0 || depth < 0 || depth > maxIndex {
		return "", nil, false, errNoIndex
	}
	path := data[size:]
	if depth == 0 {
		depth, path = 1, data // the number doubles as the position
	}
	file := MessageType{Nested: types}
	found, rest := &file, path
	for range depth {
		position, size := binary.Varint(rest)
		if size <= 0 || position < 0 || position >= int64(len(found.Nested)) {
			return "", nil, false, errUnknownType
		}
		found, rest = &found.Nested[position], rest[size:]
	}
	if found.isEntry {
		return "", nil, false, errEntryType
	}
	return found.Name, rest, file.countMeanings(path[:len(path)-len(rest)]) > 1, nil
}

// countMeanings returns the number of types that valid positions inside t can mean by rule 3.
func (t *MessageType) countMeanings(path []byte) (n int) {
	if len(path) == 0 {
		return 1
	}
	position, size := binary.Varint(path)
	for i := max(0, int(position)-t.implied); i <= int(position) && i < len(t.Nested); i++ {
		if !t.Nested[i].isEntry {
			n += t.Nested[i].countMeanings(path[size:])
		}
	}
	return n
}
