package mask

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/serde"
)

// scope says what happens to the fields of a message.
type scope struct {
	level            // the paths that lead into the message
	each     *action // applies to all fields, unless it is nil
	keepsKey bool    // the message is an entry of a map: each does not apply to its key
}

func (s *scope) isEmpty() bool { return s.each == nil && s.start == s.end }

// reading is a message as one of the types that it can have, or a field of it.
type reading struct {
	message *messageType
	field   protoreflect.FieldDescriptor // nil for a whole message, and if the type lacks the field
	scope
}

// nested returns the versions of a field's type, or nil if that is no message.
func (r *reading) nested() []*messageType { return r.message.nested[r.field.Index()] }

// maskMessage masks the fields of the message between two positions. It returns false for data that
// is no message, or that could hide a field. depth is the number of messages around it.
func (m *editor) maskMessage(all []reading, at, end, depth int) bool {
	isEntered := false
	for i := range all {
		r := &all[i]
		// The type of a message in an Any can be unknown to the registry.
		if r.message.isAny && r.each == nil && !r.isEmpty() {
			return false
		}
		isEntered = isEntered || !r.isEmpty()
	}
	if !isEntered || depth > maxNesting {
		return !isEntered
	}
	positions, readings := len(m.positions), len(m.readings)
	m.readings = slices.Grow(m.readings, len(all))[:readings+len(all)]
	inner := m.readings[readings:] // of the current field
	var f field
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
		f.wire, f.start, f.value, f.end = kind, at, value, value+size
		isSelected := false
		for i := range all {
			f.FieldDescriptor = all[i].message.fields.ByNumber(number)
			s := &inner[i]
			s.message, s.field, s.scope = all[i].message, f.FieldDescriptor, scope{}
			m.enterValue(&s.scope, &all[i], &f)
			m.isCounted = m.isCounted || s.each != nil
			isSelected = isSelected || !s.isEmpty()
		}
		m.isCounted = false
		if isSelected && !m.maskField(inner, &f, depth) {
			return false
		}
		m.positions = m.positions[:positions]
		at = f.end
	}
	m.readings = m.readings[:readings]
	return true
}

// field is a field of a message. A repeated field can come several times.
type field struct {
	protoreflect.FieldDescriptor // in one reading; nil if its type lacks the field
	wire                         protowire.Type
	start, value, end            int // positions of the tag, the value and what follows
}

// enterValue sets s to the scope of a field's value. Its action applies to the whole value.
func (m *editor) enterValue(s *scope, around *reading, f *field) {
	if around.isEmpty() {
		return
	}
	switch isKey := around.message.isEntry && f.FieldDescriptor != nil && f.Number() == 1; {
	case isKey && (around.each == nil || around.keepsKey):
	case around.each != nil:
		s.each = around.each
	case around.message.isJSON: // JSON does not show the fields of these types
		s.level, s.each = m.enterUnnamed(around.level, around.message.isJSONList, true)
	case around.message.isEntry:
		s.level = around.level
	default:
		m.enterMessageField(s, f, &around.level)
	}
	if s.each == nil && !s.isEmpty() && f.FieldDescriptor != nil && f.IsMap() {
		s.level, s.each = m.enterKey(s.level, m.readMapKey(f))
		s.keepsKey = true
	}
}

// maskField masks a field so that no reading reveals what a path selects.
func (m *editor) maskField(all []reading, f *field, depth int) bool {
	// No producer of a type writes a value that does not fit it. Such readings count only if none fits.
	fitting := all[:0]
	var isSelected, isSelectedUnknown, mayHide bool
	for i := range all {
		r := &all[i]
		switch f.FieldDescriptor = r.field; {
		case r.field != nil && f.hasItsType() && (len(all) == 1 || m.isWellFormed(f)):
			if fitting = fitting[:len(fitting)+1]; len(fitting) <= i {
				fitting[len(fitting)-1] = *r
			}
		case r.each != nil:
			isSelected, isSelectedUnknown = true, isSelectedUnknown || r.field == nil
		case r.field != nil:
			mayHide = mayHide || !r.isEmpty()
		}
	}
	if len(fitting) == 0 {
		if isSelected {
			m.cut(f.start, f.end)
		}
		return isSelected || !mayHide
	}
	if len(all) == 1 && all[0].each == nil { // most fields that a path enters
		return all[0].nested() == nil || m.maskNested(all, f, depth+1)
	}
	chosen, mustRemove := chooseAction(fitting)
	switch {
	case mustRemove || chosen == nil && isSelectedUnknown:
		// A required field must stay.
		i := slices.IndexFunc(fitting, func(r reading) bool { return r.field.Cardinality() == protoreflect.Required })
		f.FieldDescriptor = fitting[max(i, 0)].field
		m.removeField(f)
		return true
	case chosen != nil && chosen.nested() == nil:
		f.FieldDescriptor = chosen.field
		return m.changeScalars(f, chosen.each)
	}
	nested := slices.DeleteFunc(fitting, func(r reading) bool { return r.nested() == nil })
	isEntered := slices.ContainsFunc(nested, func(r reading) bool { return !r.isEmpty() })
	return !isEntered || m.maskNested(nested, f, depth+1)
}

// chooseAction returns the first reading of a field with an action, or nil. The field must be removed if any
// action says so, or if a new value of one type might be invalid for another.
func chooseAction(all []reading) (chosen *reading, mustRemove bool) {
	for i := range all {
		if a := all[i].each; a != nil && a.kind == remove {
			return nil, true
		} else if a != nil && chosen == nil {
			chosen = &all[i]
		}
	}
	return chosen, chosen != nil && slices.ContainsFunc(all, func(r reading) bool {
		areVersions := r.field.FullName() == chosen.field.FullName() && r.nested() == nil && chosen.nested() == nil
		return r.field.Kind() != chosen.field.Kind() && !areVersions
	})
}

// isWellFormed reports whether a value consists of fields, if its type is a message.
func (m *editor) isWellFormed(f *field) bool {
	if f.Kind() != protoreflect.MessageKind {
		return true
	}
	content, _ := protowire.ConsumeBytes(m.in[f.value:f.end])
	for len(content) > 0 {
		_, _, size := protowire.ConsumeField(content)
		if size < 0 {
			return false
		}
		content = content[size:]
	}
	return true
}

// enterMessageField is enterValue for an ordinary field. Paths can have the name in the schema or that in JSON.
func (m *editor) enterMessageField(s *scope, f *field, around *level) {
	if f.FieldDescriptor == nil {
		s.level, s.each = m.enterField(*around, "(unknown fields)") // as in the readable form
		return
	}
	name, alias := f.TextName(), f.JSONName()
	if around.initials&(initialOf(name)|initialOf(alias)) == 0 {
		return
	}
	s.level, s.each = m.enterNamed(*around, plain, name, alias)
	if s.each == nil && s.start < s.end && f.IsList() {
		s.level, s.each = m.enterElement(s.level)
	}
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
	if f.Cardinality() != protoreflect.Required {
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
		number, kind, size := protowire.ConsumeField(entry)
		if size < 0 {
			return key
		}
		_, _, tagSize := protowire.ConsumeTag(entry)
		value := entry[tagSize:size]
		switch {
		case number != 1 || kind != serde.WireType(f.MapKey().Kind()):
		case kind == protowire.BytesType:
			key, _ = protowire.ConsumeBytes(value)
		case f.MapKey().Kind() == protoreflect.BoolKind:
			key = strconv.AppendBool(nil, value[0] != 0)
		default:
			key = appendNumber(nil, f.MapKey().Kind(), value)
		}
		entry = entry[size:]
	}
	return key
}

// maskNested masks a message in a field, and changes its length.
func (m *editor) maskNested(all []reading, f *field, depth int) bool {
	if f.wire != protowire.BytesType {
		return false // groups, which few schemas have
	}
	_, lengthSize := protowire.ConsumeVarint(m.in[f.value:f.end])
	content := f.value + lengthSize
	m.cut(f.value, content)
	start, readings := len(m.out), len(m.readings)
	for i := range all {
		if m.isRepeat(&all[i], all[:i]) {
			continue
		}
		for _, t := range all[i].nested() {
			m.readings = append(m.readings, reading{message: t, scope: all[i].scope})
		}
	}
	if !m.maskMessage(m.readings[readings:], content, f.end, depth) {
		return false
	}
	m.readings = m.readings[:readings]
	m.cut(f.end, f.end)
	m.insertLength(start)
	return true
}

// isRepeat reports whether an earlier reading of a field leads into the same type with the same paths.
// Such readings would multiply at each level.
func (m *editor) isRepeat(r *reading, earlier []reading) bool {
	for i := range earlier {
		e := &earlier[i]
		if e.nested()[0] == r.nested()[0] && e.each == r.each && e.keepsKey == r.keepsKey &&
			slices.Equal(m.positions[e.start:e.end], m.positions[r.start:r.end]) {
			return true
		}
	}
	return false
}

// insertLength measures the output from start to its end, and inserts the length at start.
func (m *editor) insertLength(start int) {
	var length [10]byte
	m.out = slices.Insert(m.out, start, protowire.AppendVarint(length[:0], uint64(len(m.out)-start))...)
}
