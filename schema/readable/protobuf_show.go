package readable

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/serde"
)

func (p *protoFormat) show(payload []byte) ([]byte, error) {
	s := showers.Get().(*protoShower)
	defer s.release()
	s.protoSchema, s.out = p.protoSchema, make([]byte, 0, 64+2*len(payload))
	s.showMessage(p.message, payload, 0)
	return s.out, s.err
}

// A protoShower converts messages to JSON, with the names and the order of the schema's fields.
type protoShower struct {
	*protoSchema
	out     []byte
	err     error
	buffers []wires // one for each depth
	// discarded counts temporary bytes. Each level of nesting can repeat them, so they share the limit of out.
	discarded int
}

// showers keeps the buffers of showers for reuse.
var showers = sync.Pool{New: func() any { return new(protoShower) }}

// release returns a shower to showers, unless its buffers are large.
func (s *protoShower) release() {
	const maxKept = 256 // buffers and wires
	size := 0
	for _, b := range s.buffers {
		if size += 1 + cap(b); size > maxKept {
			return
		}
		clear(b[:cap(b)]) // wires refer to the payload
	}
	*s = protoShower{buffers: s.buffers}
	showers.Put(s)
}

func (s *protoShower) fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

// read returns the sorted fields of a message. They are valid until the next call with this depth.
func (s *protoShower) read(m message, data []byte, depth int) wires {
	for len(s.buffers) <= depth {
		s.buffers = append(s.buffers, make(wires, 0, min(m.Fields().Len(), len(data)/2)))
	}
	all, err := readWires(s.buffers[depth][:0], m, data)
	s.fail(err)
	s.buffers[depth] = all
	return all.sortByField()
}

func (s *protoShower) showMessage(m message, data []byte, depth int) {
	if depth > maxDepth {
		s.fail(errDeep)
	}
	all, fields := s.read(m, data, depth), m.Fields()
	unknown := all.of(fields.Len())
	if s.err != nil {
		return
	}
	if isWrapper(m) {
		if start := len(s.out); len(unknown) > 0 || !s.showWrapped(m, all, depth) && s.err == nil {
			s.discarded += len(s.out) - start
			s.out = append(appendHex(appendLabel(s.out[:start], string(m.FullName())), data), '}')
		}
		return
	}
	if len(unknown) == 0 && s.showShort(m, all, data, depth) {
		return
	}
	s.out = append(s.out, '{')
	for i := range fields.Len() {
		if f, values := fields.Get(i), all.of(i); len(values) > 0 || !f.HasPresence() {
			s.out = appendName(s.out, string(f.Name()))
			s.showField(f, values, depth)
		}
	}
	if len(unknown) > 0 {
		var raw []byte
		for _, w := range unknown {
			raw = append(raw, w.raw...)
		}
		s.out = appendHex(appendName(s.out, unknownName), raw)
	}
	s.out = append(s.out, '}')
}

func appendLabel(out []byte, label string) []byte {
	return append(appendText(append(out, `{"@type":`...), label), `,"value":`...)
}

// showShort reports whether the message has a form other than that of its fields.
func (s *protoShower) showShort(m message, all wires, data []byte, depth int) bool {
	if form := shortForms[m.FullName()]; form != nil {
		out, ok := form.show(s.out, data)
		if ok {
			s.out = out
		}
		return ok
	}
	if m.FullName() != anyName {
		return false
	}
	url := string(all.of(0).single(m.Fields().Get(0)).bytes)
	inner := s.findByURL(url)
	if inner == nil {
		return false
	}
	start := len(s.out)
	s.out = appendLabel(s.out, url)
	s.showMessage(inner, all.of(1).single(m.Fields().Get(1)).bytes, depth+1)
	if s.err != nil && !errors.Is(s.err, errDeep) && !errors.Is(s.err, errLarge) {
		s.discarded += len(s.out) - start
		s.out, s.err = s.out[:start], nil // the enclosing message is valid all the same
		return false
	}
	s.out = append(s.out, '}')
	return true
}

// showWrapped shows a wrapper as its value. It reports false if that would be read as another value.
func (s *protoShower) showWrapped(m message, all wires, depth int) bool {
	start := len(s.out)
	if m.FullName() != valueName {
		s.showField(m.Fields().Get(0), all, depth)
		return !bytes.HasPrefix(s.out[start:], []byte(`{"@type":"google.protobuf.`))
	}
	if len(all) == 0 {
		return false
	}
	f := m.Fields().Get(all[0].index)
	if f.Name() == valueFields[null] {
		s.out = append(s.out, "null"...)
		return all.single(f).number == 0
	}
	s.showField(f, all, depth)
	return s.err == nil && valueFields[shapeOf(s.out[start])] == f.Name()
}

func (s *protoShower) showField(f field, values wires, depth int) {
	switch {
	case f.IsMap():
		s.out = append(s.out, '{')
		for _, w := range values {
			s.showEntry(f, w, depth+1)
		}
		s.out = append(s.out, '}')
	case f.IsList():
		s.out = append(s.out, '[')
		s.fail(values.eachElement(f, func(w wire) {
			s.out = appendComma(s.out)
			s.showValue(f, w, depth)
		}))
		s.out = append(s.out, ']')
	default:
		value := values.single(f)
		if len(values) > 1 {
			s.discarded += len(value.bytes)
		}
		s.showValue(f, value, depth)
	}
}

func (s *protoShower) showEntry(f field, w wire, depth int) {
	if !s.accepts(f, w) {
		return
	}
	pair := s.read(f.Message(), w.bytes, depth)
	s.out = appendComma(s.out)
	start := len(s.out)
	s.showField(f.MapKey(), pair.of(0), depth)
	if f.MapKey().Kind() != protoreflect.StringKind {
		s.out = append(slices.Insert(s.out, start, '"'), '"')
	}
	s.out = append(s.out, ':')
	s.showField(f.MapValue(), pair.of(1), depth)
}

// accepts reports whether the conversion can continue with a value of a field.
func (s *protoShower) accepts(f field, w wire) bool {
	switch {
	case s.err != nil:
	case len(s.out)+s.discarded > maxSize:
		s.err = errLarge
	case w.kind != serde.WireType(f.Kind()) && !isMissing(f) && (f.Message() == nil || w.kind != protowire.StartGroupType):
		s.err = fmt.Errorf("field %s has a value of another type", f.Name())
	}
	return s.err == nil
}

func (s *protoShower) showValue(f field, w wire, depth int) {
	if !s.accepts(f, w) {
		return
	}
	switch kindOf(f, w.kind == protowire.VarintType) {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		s.showMessage(f.Message(), w.bytes, depth+1)
	case protoreflect.EnumKind:
		if symbol := f.Enum().Values().ByNumber(protoreflect.EnumNumber(w.number)); symbol != nil {
			s.out = appendText(s.out, string(symbol.Name()))
		} else {
			s.out = strconv.AppendInt(s.out, int64(int32(w.number)), 10)
		}
	case protoreflect.StringKind:
		s.out = appendText(s.out, string(w.bytes))
	case protoreflect.BytesKind:
		if isMissing(f) {
			s.out = appendHex(s.out, w.bytes)
		} else {
			s.out = appendBytes(s.out, w.bytes)
		}
	case protoreflect.BoolKind:
		s.out = strconv.AppendBool(s.out, w.number != 0)
	case protoreflect.FloatKind:
		s.out = appendFloat(s.out, float64(math.Float32frombits(uint32(w.number))), 32)
	case protoreflect.DoubleKind:
		s.out = appendFloat(s.out, math.Float64frombits(w.number), 64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		s.out = strconv.AppendUint(s.out, w.number&math.MaxUint32, 10)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		s.out = strconv.AppendUint(s.out, w.number, 10)
	case protoreflect.Sint32Kind:
		s.out = strconv.AppendInt(s.out, protowire.DecodeZigZag(w.number&math.MaxUint32), 10)
	case protoreflect.Sint64Kind:
		s.out = strconv.AppendInt(s.out, protowire.DecodeZigZag(w.number), 10)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		s.out = strconv.AppendInt(s.out, int64(int32(w.number)), 10)
	default:
		s.out = strconv.AppendInt(s.out, int64(w.number), 10)
	}
}

// kindOf returns the kind of a field's value. A missing type can be an enum or a message.
func kindOf(f field, isNumber bool) protoreflect.Kind {
	switch {
	case !isMissing(f):
		return f.Kind()
	case isNumber:
		return protoreflect.Uint64Kind
	}
	return protoreflect.BytesKind
}
