package readable

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/serde"
)

func (p *protoFormat) write(base *writer, v, shown *node, original []byte) ([]byte, error) {
	w := protoWriter{base, p.protoSchema}
	out := w.writeMessage(p.message, v, shown, original)
	if !w.canContinue(out) {
		return nil, w.err
	}
	if out == nil {
		return []byte{}, nil
	}
	return out, nil
}

// A protoWriter converts JSON to messages. In its methods, shown is the value that v replaces, or nil,
// and the parameter after it has that value's encoding.
type protoWriter struct {
	*writer
	*protoSchema
}

func (w protoWriter) writeMessage(m message, v, shown *node, original []byte) []byte {
	if !w.canContinue(nil) {
		return nil
	}
	old, _ := readWires(nil, m, original) // showing it has succeeded
	if isWrapper(m) {
		return w.writeWrapper(m, v, shown, old)
	}
	if form := shortForms[m.FullName()]; form != nil && v.shape != object {
		data, err := form.write(v, original)
		w.check(err)
		return data
	}
	if m.FullName() == anyName && v.member("@type") != nil {
		return w.writeAny(m, v, shown, old.sortByField())
	}
	if !w.hasShape(v, object) {
		return nil
	}
	if shown == nil || shown.shape != object || shown.member("@type") != nil {
		shown, old = &node{}, nil
	}
	return w.writeFields(m, w.matchFields(m, v), w.matchFields(m, shown), old)
}

// matchFields returns the member of v for each field or nil, followed by that for the unknown fields.
func (w protoWriter) matchFields(m message, v *node) []*node {
	fields := m.Fields()
	values := make([]*node, fields.Len()+1)
	chosen := make([]string, m.Oneofs().Len())
	for _, member := range v.items {
		index := fields.Len()
		f := cmp.Or(fields.ByName(protoreflect.Name(member.name)), fields.ByJSONName(member.name))
		switch {
		case f != nil && member.shape == null && (f.IsList() || f.Message() == nil || f.Message().FullName() != valueName):
			continue
		case f != nil:
			index = f.Index()
			if o := f.ContainingOneof(); o != nil {
				if other := chosen[o.Index()]; other != "" && values[index] == nil {
					w.check(fmt.Errorf("%q and %q belong to the oneof %s: remove one", other, member.name, o.Name()))
				}
				chosen[o.Index()] = member.name
			}
		case member.name != unknownName:
			w.check(unknownField(string(m.FullName()), member.name, namesOf(fields.Len(), fields.Get)))
			return values
		}
		if values[index] != nil {
			w.check(fmt.Errorf("%q occurs twice", member.name))
		}
		values[index] = member
	}
	return values
}

func namesOf[D protoreflect.Descriptor](count int, get func(int) D) (names []string) {
	for i := range count {
		names = append(names, string(get(i).Name()))
	}
	return names
}

// writeFields keeps the order of the old fields. New ones follow by number, as serializers write them,
// so that equal keys have equal bytes.
func (w protoWriter) writeFields(m message, values, shown []*node, old wires) (out []byte) {
	fields, byField := m.Fields(), slices.Clone(old).sortByField()
	changed := make([][]byte, len(values))
	var added []field
	for i, v := range values {
		switch {
		case v == nil:
			if i < fields.Len() && fields.Get(i).Cardinality() == protoreflect.Required {
				w.check(fmt.Errorf("the required field %q is missing", fields.Get(i).Name()))
			}
		case v.equals(shown[i]):
		case i == fields.Len():
			changed[i] = w.writeEncoded(m, v)
		default:
			w.enter(v.name, 0)
			changed[i] = w.writeField(fields.Get(i), v, shown[i], byField.of(i))
			w.leave()
			added = append(added, fields.Get(i))
		}
	}
	added = slices.DeleteFunc(added, func(f field) bool { return len(byField.of(f.Index())) > 0 })
	slices.SortFunc(added, func(a, b field) int { return cmp.Compare(a.Number(), b.Number()) })
	addBefore := func(tag protowire.Number) {
		for ; len(added) > 0 && added[0].Number() < tag; added = added[1:] {
			out = append(out, changed[added[0].Index()]...)
		}
	}
	for _, o := range old {
		tag, _, _ := protowire.ConsumeTag(o.raw)
		addBefore(tag)
		if v := values[o.index]; v != nil && v.equals(shown[o.index]) {
			out = append(out, o.raw...)
		}
		out, changed[o.index] = append(out, changed[o.index]...), nil
	}
	addBefore(protowire.MaxValidNumber + 1)
	return append(out, changed[fields.Len()]...)
}

// writeEncoded returns fields that are given in hexadecimal.
func (w protoWriter) writeEncoded(m message, v *node) []byte {
	data, err := readBytes(v)
	if err == nil {
		_, err = (&protoFormat{protoSchema: w.protoSchema, message: m}).show(data)
	}
	if err != nil || !isHex(v) {
		w.check(expected(fmt.Sprintf("encoded Protobuf fields in %q", v.name), v))
	}
	return data
}

func (w protoWriter) writeWrapper(m message, v, shown *node, old wires) []byte {
	if label, value := v.labeled(); value != nil && label == string(m.FullName()) {
		return w.writeEncoded(m, value)
	}
	if label, _ := shown.labeled(); label == string(m.FullName()) || shown != nil && shown.shape != v.shape {
		shown, old = nil, nil
	}
	f := m.Fields().Get(0)
	if m.FullName() == valueName {
		if f = m.Fields().ByName(valueFields[v.shape]); v.shape == null {
			return wire{}.appendField(nil, f.Number())
		}
	}
	return w.writeField(f, v, shown, old)
}

func (w protoWriter) writeAny(m message, v, shown *node, old wires) []byte {
	url, value := v.member("@type").text, v.member("value")
	inner := w.findByURL(url)
	if inner == nil {
		w.check(fmt.Errorf("the schema has no message type %.200q: import its file", url))
		return nil
	}
	if value == nil || len(v.items) != 2 {
		w.check(fmt.Errorf(`expected {"@type": %.200q, "value": …}`, url))
		return nil
	}
	oldURL, shown := shown.labeled()
	if oldURL != url {
		shown, old = nil, nil
	}
	out := bytesWire([]byte(url)).appendField(nil, 1)
	w.enter(value.name, 0)
	defer w.leave()
	if data := w.writeMessage(inner, value, shown, old.of(1).single(m.Fields().Get(1)).bytes); len(data) > 0 {
		return bytesWire(data).appendField(out, 2)
	}
	return out
}

// writeField returns all occurrences of a field, with their tags.
func (w protoWriter) writeField(f field, v, shown *node, old wires) (out []byte) {
	if f.Cardinality() != protoreflect.Repeated {
		value := w.writeValue(f, v, shown, old.single(f).bytes)
		if value.number == 0 && len(value.bytes) == 0 && !f.HasPresence() {
			return nil
		}
		return value.appendField(nil, f.Number())
	}
	write, wanted := w.writeValue, array
	if f.IsMap() {
		write, wanted = w.writeEntry, object
	}
	if !w.hasShape(v, wanted) {
		return nil
	}
	var elements wires
	w.check(old.eachElement(f, func(e wire) { elements = append(elements, e) }))
	isPacked := f.IsPacked()
	if len(old) > 0 {
		isPacked = isPackable(f) && old[0].kind == protowire.BytesType
	}
	for i, at := range v.pairWith(shown) {
		var element wire
		var replaced *node
		if at >= 0 {
			element, replaced = elements[at], shown.items[at]
		}
		if item := v.items[i]; !item.equals(replaced) && w.canContinue(out) {
			w.enter(item.name, i)
			element = write(f, item, replaced, element.bytes)
			w.leave()
		}
		if isPacked {
			out = element.appendValue(out)
		} else {
			out = element.appendField(out, f.Number())
		}
	}
	if isPacked && len(out) > 0 {
		return bytesWire(out).appendField(nil, f.Number())
	}
	return out
}

func (w protoWriter) writeEntry(f field, v, shown *node, original []byte) wire {
	old, _ := readWires(nil, f.Message(), original) // showing it has succeeded
	key := old.sortByField().of(0).single(f.MapKey())
	if shown == nil {
		name := &node{shape: text, text: v.name}
		if f.MapKey().Kind() == protoreflect.BoolKind && (v.name == "true" || v.name == "false") {
			name.shape = boolean
		}
		key = w.writeValue(f.MapKey(), name, nil, nil)
	}
	value := w.writeValue(f.MapValue(), v, shown, old.of(1).single(f.MapValue()).bytes)
	return bytesWire(value.appendField(key.appendField(nil, 1), 2))
}

func (w protoWriter) writeValue(f field, v, shown *node, original []byte) wire {
	kind := kindOf(f, v.shape == number)
	out := wire{kind: serde.WireType(kind)}
	var err error
	switch kind {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		out.bytes = w.writeMessage(f.Message(), v, shown, original)
	case protoreflect.StringKind:
		if out.bytes = []byte(v.text); v.shape != text {
			err = expected("a string", v)
		}
	case protoreflect.BytesKind:
		if out.bytes, err = readBytes(v); err == nil && v.text != "" {
			// Encoders pad Base64, although the standard form does not require it.
			_, notBase64 := base64.StdEncoding.Strict().DecodeString(v.text)
			w.noteConflict(v, isHex(v) || notBase64 != nil, "the bytes that it encodes in Base64")
		}
	default:
		out.number, err = readProtoNumber(f, kind, v)
	}
	if isMissing(f) && v.shape != number && !isHex(v) {
		err = fmt.Errorf("the schema lacks the type %s: add its file to the imports", f.Message().FullName())
	}
	w.check(err)
	return out
}

func readProtoNumber(f field, kind protoreflect.Kind, v *node) (uint64, error) {
	bits := 32
	switch kind {
	case protoreflect.BoolKind:
		return readBool(v)
	case protoreflect.FloatKind:
		return readFloat(v, 32)
	case protoreflect.DoubleKind:
		return readFloat(v, 64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return readUint(v, 32)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return readUint(v, 64)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		bits = 64
	case protoreflect.EnumKind:
		symbols := f.Enum().Values()
		if symbol := symbols.ByName(protoreflect.Name(v.text)); symbol != nil && v.shape == text {
			return uint64(symbol.Number()), nil
		}
		if v.shape != number {
			return 0, expected(listNames(namesOf(symbols.Len(), symbols.Get)), v)
		}
	default:
	}
	n, err := readInt(v, bits)
	if kind == protoreflect.Sint32Kind || kind == protoreflect.Sint64Kind {
		return protowire.EncodeZigZag(n), err
	}
	return uint64(n), err
}
