package serde

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"weir/internal/httpmemory"
	"weir/registry/schema"
)

// maxNesting limits messages inside each other, as Protobuf's library for Java does.
const maxNesting = 100

type protobufFormat struct {
	file  protoreflect.FileDescriptor
	types *protobufTypes
}

func newProtobuf(text string, imports []schema.Import) (format, error) {
	types, file, err := linkFiles(text, imports)
	if err != nil {
		return nil, err
	}
	return &protobufFormat{file, types}, nil
}

// readMessageType returns the message type of data, and the data after its header. The header has
// the position of the type in the file, or a path of positions for a type inside another.
func (p *protobufFormat) readMessageType(data []byte) (found protoreflect.MessageDescriptor, rest []byte, err error) {
	readNumber := func() int64 {
		n, size := binary.Varint(data)
		if size <= 0 {
			return -1
		}
		data = data[size:]
		return n
	}
	depth := readNumber()
	if depth < 0 || depth > maxNesting {
		return nil, nil, errors.New("it has no message index")
	}
	isShort := depth == 0 // the first message of the file
	messages := p.file.Messages()
	for range max(depth, 1) {
		position := int64(0)
		if !isShort {
			position = readNumber()
		}
		i := findMessage(messages, position)
		if i < 0 {
			return nil, nil, errors.New("it refers to a message that is not in the schema")
		}
		found = messages.Get(i)
		messages = found.Messages()
	}
	return found, data, nil
}

// findMessage returns the index of the message at a position, or -1. Positions do not count the
// types that descriptors have for the entries of maps.
func findMessage(messages protoreflect.MessageDescriptors, position int64) int {
	for i := range messages.Len() {
		if messages.Get(i).IsMapEntry() {
			continue
		}
		if position == 0 {
			return i
		}
		position--
	}
	return -1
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
