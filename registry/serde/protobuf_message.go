package serde

import (
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/registry/protobuf"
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
