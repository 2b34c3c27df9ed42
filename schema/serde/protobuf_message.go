package serde

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/protobuf"
)

// ReadMessageType returns the type of a message in Protobuf, and the message itself. data is what
// follows the id of the schema.
func (c *Codec) ReadMessageType(data []byte) (protoreflect.MessageDescriptor, []byte, error) {
	p, ok := c.format.(*protobufFormat)
	if !ok {
		return nil, nil, errors.New("the schema has no messages")
	}
	return p.readMessageType(data)
}

// FindMessageType returns a message type by its full name, or nil. Besides the types of the schema,
// it finds those of the imports and the known types.
func (c *Codec) FindMessageType(name string) protoreflect.MessageDescriptor {
	if p, ok := c.format.(*protobufFormat); ok {
		return p.types.message(name)
	}
	return nil
}

// MessageTypes returns the top-level message types of a Protobuf schema, for protobuf.ReadIndex and
// protobuf.EachIndex.
func (c *Codec) MessageTypes() []protobuf.MessageType {
	if p, ok := c.format.(*protobufFormat); ok {
		return p.messages
	}
	return nil
}

// MayLackIndex reports whether the data after a schema id consists of fields of the first message type, as
// KafkaJS's registry client writes it. Such data rarely has a valid index too: the first byte of a field
// is negative as an index, or means at least four levels of nesting.
func (c *Codec) MayLackIndex(data []byte) bool {
	p, ok := c.format.(*protobufFormat)
	if !ok || len(p.messages) == 0 {
		return false
	}
	for len(data) > 0 {
		number, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return false
		}
		f := p.types.message(p.messages[0].Name).Fields().ByNumber(number)
		if f == nil || kind != WireType(f.Kind()) && (kind != protowire.BytesType || !f.IsList()) {
			return false
		}
		data = data[size:]
	}
	return true
}
