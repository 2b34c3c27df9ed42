package registry

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/registry/protobuf"
	"weir/registry/schema"
	"weir/registry/serde"
)

type protobufReader struct{ codec *serde.Codec }

// missingFile is the beginning of the names of files that stand for missing imports.
const missingFile = "(missing type) "

// newProtobuf parses a Protobuf schema. imports are the schemas that it refers to. If the registry
// lacks some of them, their types become messages without fields, so that the other fields can be
// decoded.
func newProtobuf(text string, imports []schema.Import) (reader, error) {
	const maxImports = 200
	for range maxImports {
		codec, err := serde.NewCodec(schema.Protobuf, text, imports)
		missing, ok := errors.AsType[*protobuf.UnresolvedError](err)
		if err == nil {
			return &protobufReader{codec}, nil
		}
		if !ok {
			return nil, invalidError("Protobuf", err)
		}
		name := strings.TrimPrefix(missing.Type, ".")
		file := schema.Import{Name: missingFile + name, Text: `syntax = "proto3"; `}
		if i := strings.LastIndexByte(name, '.'); i >= 0 {
			file.Text += "package " + name[:i] + "; "
			name = name[i+1:]
		}
		file.Text += "message " + name + " {}"
		imports = append(imports, file)
	}
	return nil, errors.New("the Protobuf schema has too many missing imports")
}

func (p *protobufReader) decode(data []byte) (*Decoded, error) {
	kind, data, err := p.codec.ReadMessageType(data)
	if err != nil {
		return nil, err
	}
	v := &protoValue{codec: p.codec}
	v.writeMessage(kind, data, 0)
	return &Decoded{Format: "Protobuf", Type: string(kind.FullName()), JSON: v.out}, v.err
}

// protoValue converts messages to JSON, with the field names of the schema.
type protoValue struct {
	codec *serde.Codec
	out   []byte
	err   error
}

func (v *protoValue) fail(err error) {
	if v.err == nil {
		v.err = err
	}
}

// wire is a value in Protobuf's wire format.
type wire struct {
	kind   protowire.Type
	number uint64
	bytes  []byte
}

// readFields returns the values of each field, in the order of the data.
func (v *protoValue) readFields(data []byte) map[protowire.Number][]wire {
	all := map[protowire.Number][]wire{}
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			v.fail(protowire.ParseError(n))
			return nil
		}
		data = data[n:]
		w := wire{kind: kind}
		switch kind {
		case protowire.VarintType:
			w.number, n = protowire.ConsumeVarint(data)
		case protowire.Fixed32Type:
			var x uint32
			x, n = protowire.ConsumeFixed32(data)
			w.number = uint64(x)
		case protowire.Fixed64Type:
			w.number, n = protowire.ConsumeFixed64(data)
		case protowire.BytesType:
			w.bytes, n = protowire.ConsumeBytes(data)
		case protowire.StartGroupType:
			w.bytes, n = protowire.ConsumeGroup(number, data)
		default:
			n = protowire.ConsumeFieldValue(number, kind, data)
		}
		if n < 0 {
			v.fail(protowire.ParseError(n))
			return nil
		}
		data = data[n:]
		all[number] = append(all[number], w)
	}
	return all
}

// writeMessage converts a message. Fields have the order of the schema.
func (v *protoValue) writeMessage(m protoreflect.MessageDescriptor, data []byte, depth int) {
	if depth > maxDepth {
		v.fail(errDeep)
	}
	if len(v.out) > maxJSON {
		v.fail(errLarge)
	}
	if v.err != nil {
		return
	}
	found := v.readFields(data)
	if v.writeShort(m, found, depth) {
		return
	}
	v.out = append(v.out, '{')
	shown := 0
	fields := m.Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		values, set := found[f.Number()]
		delete(found, f.Number())
		if !set && f.HasPresence() {
			continue
		}
		v.out = append(appendText(appendComma(v.out, shown), string(f.Name())), ':')
		shown++
		v.writeField(f, values, depth)
	}
	if len(found) > 0 {
		v.out = appendText(appendComma(v.out, shown), "(unknown fields)")
		v.out = strconv.AppendInt(append(v.out, ':'), int64(len(found)), 10)
	}
	v.out = append(v.out, '}')
}

// writeField converts all values of a field.
func (v *protoValue) writeField(f protoreflect.FieldDescriptor, values []wire, depth int) {
	if f.Cardinality() != protoreflect.Repeated {
		last := wire{kind: serde.WireType(f.Kind())}
		if len(values) > 0 {
			last = values[len(values)-1]
		}
		v.writeValue(f, last, depth)
		return
	}
	values = unpack(f, values)
	open := byte('[')
	end := byte(']')
	if f.IsMap() {
		open = '{'
		end = '}'
	}
	v.out = append(v.out, open)
	for i, w := range values {
		if v.err != nil {
			return
		}
		v.out = appendComma(v.out, i)
		if !f.IsMap() {
			v.writeValue(f, w, depth)
			continue
		}
		pair := v.readFields(w.bytes)
		start := len(v.out)
		v.writeField(f.MapKey(), pair[1], depth)
		if v.err == nil && v.out[start] != '"' {
			// In JSON, names must be strings.
			v.out = appendText(v.out[:start:start], string(v.out[start:]))
		}
		v.out = append(v.out, ':')
		v.writeField(f.MapValue(), pair[2], depth)
	}
	v.out = append(v.out, end)
}

// unpack returns the numbers of a packed repeated field.
func unpack(f protoreflect.FieldDescriptor, values []wire) (out []wire) {
	wireType := serde.WireType(f.Kind())
	if isMissing(f) {
		return values
	}
	for _, w := range values {
		if wireType == protowire.BytesType || w.kind != protowire.BytesType {
			out = append(out, w)
			continue
		}
		for b := w.bytes; len(b) > 0; {
			x := uint64(0)
			n := 0
			switch wireType {
			case protowire.Fixed32Type:
				var short uint32
				short, n = protowire.ConsumeFixed32(b)
				x = uint64(short)
			case protowire.Fixed64Type:
				x, n = protowire.ConsumeFixed64(b)
			default:
				x, n = protowire.ConsumeVarint(b)
			}
			if n < 0 {
				break
			}
			b = b[n:]
			out = append(out, wire{wireType, x, nil})
		}
	}
	return out
}

// isMissing reports whether the schema lacks the type of a field.
func isMissing(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && strings.Contains(f.Message().ParentFile().Path(), missingFile)
}

// writeValue converts the next value of the data.
func (v *protoValue) writeValue(f protoreflect.FieldDescriptor, w wire, depth int) {
	if isMissing(f) {
		v.writeUnknown(w)
		return
	}
	if w.kind != serde.WireType(f.Kind()) && (f.Message() == nil || w.kind != protowire.StartGroupType) {
		v.fail(fmt.Errorf("field %s has a value of another type", f.Name()))
		return
	}
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		v.writeMessage(f.Message(), w.bytes, depth+1)
	case protoreflect.EnumKind:
		if symbol := f.Enum().Values().ByNumber(protoreflect.EnumNumber(w.number)); symbol != nil {
			v.out = appendText(v.out, string(symbol.Name()))
		} else {
			v.out = strconv.AppendInt(v.out, int64(int32(w.number)), 10)
		}
	case protoreflect.StringKind:
		v.out = appendText(v.out, string(w.bytes))
	case protoreflect.BytesKind:
		v.out = appendText(v.out, bytesText(w.bytes))
	case protoreflect.BoolKind:
		v.out = strconv.AppendBool(v.out, w.number != 0)
	case protoreflect.FloatKind:
		v.out = appendFloat(v.out, float64(math.Float32frombits(uint32(w.number))), 32)
	case protoreflect.DoubleKind:
		v.out = appendFloat(v.out, math.Float64frombits(w.number), 64)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind,
		protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		v.out = strconv.AppendUint(v.out, w.number, 10)
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		v.out = strconv.AppendInt(v.out, protowire.DecodeZigZag(w.number), 10)
	case protoreflect.Sfixed32Kind:
		v.out = strconv.AppendInt(v.out, int64(int32(w.number)), 10)
	default:
		v.out = strconv.AppendInt(v.out, int64(w.number), 10)
	}
}

// writeUnknown writes a value whose type is missing in the schema.
func (v *protoValue) writeUnknown(w wire) {
	if w.kind == protowire.BytesType || w.kind == protowire.StartGroupType {
		v.out = appendText(v.out, bytesText(w.bytes))
		return
	}
	v.out = strconv.AppendUint(v.out, w.number, 10)
}
