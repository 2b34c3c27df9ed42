package mask

import (
	"errors"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/protobuf"
	"weir/schema/serde"
)

// protobufFormat is the binary encoding of the messages of a schema.
type protobufFormat struct{ codec *serde.Codec }

var (
	errNotProtobuf    = errors.New("not valid Protobuf for its schema")
	errNoIndex        = errors.New("valid Protobuf without a message index, so its message type is unknown")
	errAmbiguousIndex = errors.New("encoded with an ambiguous message index, because serializers count the nested " +
		"messages beside a map or a group differently; declare the message at the top level of the schema")
)

func (f *protobufFormat) mask(m *editor, paths []path, data []byte) ([]byte, bool, error) {
	name, content, isAmbiguous, err := protobuf.ReadIndex(f.codec.MessageTypes(), data)
	switch {
	case f.codec.MayLackIndex(data):
		return nil, false, errNoIndex
	case err != nil:
		return nil, false, errNotProtobuf
	case isAmbiguous:
		return nil, false, errAmbiguousIndex
	}
	s := scope{level: m.open(paths, data)}
	if !m.maskMessage(f.codec.FindMessageType(name), len(data)-len(content), len(data), s) {
		return nil, false, errNotProtobuf
	}
	masked, changed := m.close()
	return masked, changed, nil
}

// scope says what happens to the fields of a message.
type scope struct {
	level            // the paths that lead into the message
	each     *action // applies to all fields, unless it is nil
	keepsKey bool    // the message is an entry of a map: each does not apply to its key
	depth    int     // the number of messages around
}

// maskMessage masks the fields of the message between two positions. It returns false for data that
// is no message, or that could hide a field.
func (m *editor) maskMessage(t protoreflect.MessageDescriptor, at, end int, s scope) bool {
	if s.each == nil && s.start == s.end {
		return true // no path leads into the message
	}
	// The type of a message in an Any can be unknown to the registry.
	if s.depth > maxNesting || s.each == nil && t.FullName() == "google.protobuf.Any" {
		return false
	}
	for at < end {
		number, kind, tagSize := protowire.ConsumeTag(m.in[at:end])
		if tagSize < 0 {
			return false
		}
		value := at + tagSize
		size := protowire.ConsumeFieldValue(number, kind, m.in[value:end])
		if size < 0 {
			return false
		}
		f := field{
			FieldDescriptor: t.Fields().ByNumber(number),
			wire:            kind,
			start:           at,
			value:           value,
			end:             value + size,
		}
		if !m.maskField(t, &f, s) {
			return false
		}
		at = f.end
	}
	return true
}

// field is a field of a message. A repeated field can come several times.
type field struct {
	protoreflect.FieldDescriptor // nil if the schema lacks the field
	wire                         protowire.Type
	start, value, end            int // positions of the tag, the value and what follows
}

// maskField masks a field of a message of type t.
func (m *editor) maskField(t protoreflect.MessageDescriptor, f *field, around scope) bool {
	l := m.levelFrom(len(m.positions))
	defer m.leave(l)
	a := around.each
	isKey := t.IsMapEntry() && f.FieldDescriptor != nil && f.Number() == 1
	switch {
	case isKey && (a == nil || around.keepsKey):
		return true
	case a != nil:
	case t.IsMapEntry():
		l = around.level
	default:
		l, a = m.enterMessageField(t, f, around.level)
	}
	inner := scope{level: l, each: a, depth: around.depth + 1}
	if f.FieldDescriptor != nil && f.IsMap() && a == nil && l.start < l.end {
		inner.level, inner.each = m.enterKey(l, m.readMapKey(f))
		inner.keepsKey = true
		a = inner.each
	}
	switch {
	case a == nil && inner.start == inner.end:
		return true
	case a != nil && a.kind == remove:
		m.removeField(f)
		return true
	case f.FieldDescriptor == nil || !f.hasItsType():
		if a != nil {
			m.cut(f.start, f.end)
		}
		return a != nil || f.FieldDescriptor == nil
	case f.Message() != nil:
		return m.maskNested(f, inner)
	case a != nil:
		return m.changeScalars(f, a)
	}
	return true
}

// enterMessageField is enterField for a field of a message of type t. Paths can have the name in
// the schema or that in JSON.
func (m *editor) enterMessageField(
	t protoreflect.MessageDescriptor, f *field, around level,
) (level, *action) {
	switch t.FullName() {
	case "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return m.enterUnnamed(around, t.Name() == "ListValue", true) // JSON does not show the fields of these types
	}
	if f.FieldDescriptor == nil {
		return m.enterField(around, "(unknown fields)") // as in the readable form
	}
	l, a := m.enterField(around, string(f.Name()), f.JSONName())
	if a == nil && f.IsList() && l.start < l.end {
		return m.enterElement(l)
	}
	return l, a
}

// hasItsType reports whether the value is encoded as the schema says. Consumers ignore other
// values.
func (f *field) hasItsType() bool {
	want := serde.WireType(f.Kind())
	return f.wire == want || f.isPacked()
}

// isPacked reports whether the value has all numbers of a repeated field.
func (f *field) isPacked() bool {
	return f.wire == protowire.BytesType && f.IsList() && serde.WireType(f.Kind()) != protowire.BytesType &&
		f.Kind() != protoreflect.GroupKind
}

// removeField removes a field. A required one becomes zero.
func (m *editor) removeField(f *field) {
	if f.FieldDescriptor == nil || f.Cardinality() != protoreflect.Required {
		m.cut(f.start, f.end)
		return
	}
	m.cut(f.value, f.end)
	switch f.wire {
	case protowire.Fixed32Type:
		m.out = protowire.AppendFixed32(m.out, 0)
	case protowire.Fixed64Type:
		m.out = protowire.AppendFixed64(m.out, 0)
	case protowire.StartGroupType:
		m.out = protowire.AppendTag(m.out, f.Number(), protowire.EndGroupType)
	default:
		m.out = append(m.out, 0) // also an empty text or message
	}
}

// readMapKey returns the key of an entry of a map as text.
func (m *editor) readMapKey(f *field) []byte {
	entry, _ := protowire.ConsumeBytes(m.in[f.value:f.end])
	var key []byte // the last one counts, and a missing one is zero
	if f.MapKey().Kind() != protoreflect.StringKind {
		key = []byte("0")
	}
	for len(entry) > 0 {
		number, kind, n := protowire.ConsumeTag(entry)
		if n < 0 {
			return key
		}
		size := protowire.ConsumeFieldValue(number, kind, entry[n:])
		if size < 0 {
			return key
		}
		value := entry[n : n+size]
		switch {
		case number != 1 || kind != serde.WireType(f.MapKey().Kind()):
		case kind == protowire.BytesType:
			key, _ = protowire.ConsumeBytes(value)
		case f.MapKey().Kind() == protoreflect.BoolKind:
			key = strconv.AppendBool(nil, value[0] != 0)
		default:
			key = appendNumber(nil, f.MapKey().Kind(), value)
		}
		entry = entry[n+size:]
	}
	return key
}

// maskNested masks a message in a field, and changes its length.
func (m *editor) maskNested(f *field, s scope) bool {
	if f.wire != protowire.BytesType {
		return false // groups, which few schemas have
	}
	_, lengthSize := protowire.ConsumeVarint(m.in[f.value:f.end])
	content := f.value + lengthSize
	m.cut(f.value, content)
	start := len(m.out)
	if !m.maskMessage(f.Message(), content, f.end, s) {
		return false
	}
	m.cut(f.end, f.end)
	m.insertLength(start)
	return true
}

// insertLength measures the output from start to its end, and inserts the length at start.
func (m *editor) insertLength(start int) {
	var length [10]byte
	m.out = slices.Insert(m.out, start, protowire.AppendVarint(length[:0], uint64(len(m.out)-start))...)
}
