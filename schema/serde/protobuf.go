package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/protobuf"
)

// maxNesting limits messages inside each other, as Protobuf's library for Java does.
const maxNesting = 100

type protobufFormat struct {
	messages []protobuf.MessageType
	types    *protobufTypes
}

func newProtobuf(text string, imports []schema.Import) (format, error) {
	types, err := linkFiles(text, imports)
	if err != nil {
		return nil, err
	}
	messages, err := protobuf.ListMessageTypes(text)
	if err == nil && len(messages) == 0 {
		messages, err = protobuf.ListMessageTypes(protobuf.IndexedText(text, imports))
	}
	return &protobufFormat{messages, types}, err
}

// readMessageType returns the message type of data, and the data after its message index.
func (p *protobufFormat) readMessageType(data []byte) (found protoreflect.MessageDescriptor, rest []byte, err error) {
	name, rest, _, err := protobuf.ReadIndex(p.messages, data)
	return p.types.message(name), rest, err
}

func (p *protobufFormat) encode(out, example, json []byte) ([]byte, error) {
	header := []byte{0}
	if len(example) > 0 {
		_, rest, err := p.readMessageType(example)
		if err != nil {
			return nil, err
		}
		header = example[:len(example)-len(rest)]
	}
	kind, _, err := p.readMessageType(header)
	if err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(kind)
	options := protojson.UnmarshalOptions{Resolver: p.types, RecursionLimit: maxNesting}
	if err := options.Unmarshal(json, message); err != nil {
		return nil, plainError(err)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(out, header...), message)
}

func (p *protobufFormat) decode(data []byte) ([]byte, error) {
	kind, data, err := p.readMessageType(data)
	if err != nil {
		return nil, err
	}
	s := sizer{types: p.types, left: httpmemory.Scale(maxMemory)}
	if err := s.addMessage(kind, data, 0); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(kind)
	options := proto.UnmarshalOptions{Resolver: p.types, RecursionLimit: maxNesting, AllowPartial: true}
	if err := options.Unmarshal(data, message); err != nil {
		return nil, plainError(err)
	}
	setDefaults(message)
	text, err := protojson.MarshalOptions{
		Resolver: p.types, AllowPartial: true, EmitDefaultValues: true,
	}.Marshal(message)
	if err != nil {
		return nil, plainError(err)
	}
	var compact bytes.Buffer // the library adds white space at random
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

// setDefaults sets the fields of proto2 that are missing, because Confluent's REST proxy returns
// them too.
func setDefaults(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.IsMap():
			if f.MapValue().Message() != nil {
				m.Get(f).Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
					setDefaults(v.Message())
					return true
				})
			}
		case f.IsList():
			if f.Message() != nil {
				list := m.Get(f).List()
				for i := range list.Len() {
					setDefaults(list.Get(i).Message())
				}
			}
		case f.Message() != nil:
			if m.Has(f) {
				setDefaults(m.Get(f).Message())
			}
		case f.HasPresence() && f.ContainingOneof() == nil && !m.Has(f):
			m.Set(f, f.Default())
		}
	}
}

// plainError returns an error of the library without its prefix, which has white space at random.
func plainError(err error) error {
	text := strings.TrimPrefix(err.Error(), "proto:")
	return errors.New(strings.TrimLeft(text, " \u00a0"))
}
