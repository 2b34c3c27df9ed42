package readable

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/serde"
)

type (
	message = protoreflect.MessageDescriptor
	field   = protoreflect.FieldDescriptor
)

type protoSchema struct {
	codec   *serde.Codec
	types   map[protoreflect.FullName]*Type
	missing error // set if the schema lacks a type; the standard form cannot express such values
}

type protoFormat struct {
	*protoSchema
	message message
	prefix  []byte // a schema id and the message indexes, as the codec expects them
}

// missingFile begins the names of files that stand in for missing imports.
const missingFile = "(missing type) "

// parseProtobuf replaces types that the imports lack with empty messages, so that the other fields can
// be converted.
func parseProtobuf(source string, imports []schema.Import) (*Schema, error) {
	const maxMissing = 200
	p := &protoSchema{types: map[protoreflect.FullName]*Type{}}
	for range maxMissing {
		var err error
		if p.codec, err = serde.NewCodec(schema.Protobuf, source, imports); err == nil {
			s := &Schema{proto: p}
			protobuf.EachIndex(p.codec.MessageTypes(), s.addMessage)
			return s, nil
		}
		missing, ok := errors.AsType[*protobuf.UnresolvedError](err)
		if !ok {
			return nil, err
		}
		p.missing = err
		name := strings.TrimPrefix(missing.Type, ".")
		file := schema.Import{Name: missingFile + name, Text: `syntax = "proto3"; `}
		if i := strings.LastIndexByte(name, '.'); i >= 0 {
			file.Text += "package " + name[:i] + "; "
			name = name[i+1:]
		}
		file.Text += "message " + name + " {}"
		imports = append(slices.Clip(imports), file)
	}
	return nil, errors.New("it has too many missing imports")
}

// addMessage adds the type with a full name and an encoded index.
func (s *Schema) addMessage(name string, index []byte) {
	m := s.proto.codec.FindMessageType(name)
	t := &Type{name: name, index: index, format: &protoFormat{s.proto, m, append([]byte{0, 0, 0, 0, 1}, index...)}}
	s.types, s.proto.types[m.FullName()] = append(s.types, t), t
}

// isMissing reports whether the schema lacks the type of a field.
func isMissing(f field) bool {
	return f.Message() != nil && strings.Contains(f.Message().ParentFile().Path(), missingFile)
}

// findByURL returns the type of an Any, or nil.
func (p *protoSchema) findByURL(url string) message {
	return p.codec.FindMessageType(url[strings.LastIndexByte(url, '/')+1:])
}

func (p *protoFormat) showStandard(payload []byte) ([]byte, error) {
	if p.missing != nil {
		return nil, p.missing
	}
	json, err := p.codec.Decode(slices.Concat(p.prefix, payload))
	if reason := errors.Unwrap(err); reason != nil {
		return nil, reason
	}
	return json, err
}

func (p *protoFormat) writeStandard(json []byte) ([]byte, error) {
	if p.missing != nil {
		return nil, p.missing
	}
	data, err := p.codec.EncodeLike(p.prefix, json)
	if err != nil {
		return nil, err
	}
	return data[len(p.prefix):], nil
}
