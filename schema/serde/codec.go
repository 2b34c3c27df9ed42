package serde

import (
	"encoding/binary"
	"errors"
	"fmt"

	"weir/schema"
)

const (
	// maxJSON limits the JSON that is encoded or decoded, in bytes. In memory, small values take
	// much more space than in a text.
	maxJSON = 16 << 20
	// headerSize is the length of a zero byte and the id of a schema.
	headerSize = 5
)

// A Codec converts values that have a particular schema. Several goroutines may use it.
type Codec struct{ format format }

// format converts what follows the id of the schema in the data.
type format interface {
	// encode appends a value to out. If example is not empty, it is a value that the new one
	// replaces, and has the same message type.
	encode(out, example, json []byte) ([]byte, error)
	decode(data []byte) ([]byte, error)
}

// NewCodec parses a schema. imports has all schemas that the text needs, each after those that it
// needs itself.
func NewCodec(kind schema.Type, text string, imports []schema.Import) (c *Codec, err error) {
	defer recoverTo(&err)
	c = &Codec{}
	switch kind {
	case schema.Avro:
		c.format, err = newAvro(text, imports)
	case schema.Protobuf:
		c.format, err = newProtobuf(text, imports)
	case schema.JSONSchema:
		c.format, err = newJSONSchema(text, imports)
	default:
		err = fmt.Errorf("schemas of the type %.50q are unknown", kind)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// SchemaID returns the id of the schema that data names at its beginning. It reports false if the
// data does not begin as Confluent's serializers write it.
func SchemaID(data []byte) (id int32, ok bool) {
	found, _, _ := schema.ReadID(data)
	return found.Number, found.Number > 0
}

// Encode converts JSON to the data of a record. id is the registry's id of the schema. A value in
// Protobuf has the first message type of the schema.
//
// The error says what is wrong with the JSON. A JSON null is a value like any other: callers that
// mean a record without a value must not call Encode.
func (c *Codec) Encode(id int32, json []byte) ([]byte, error) {
	header := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	return c.encode(header, nil, json)
}

// EncodeLike converts JSON to data that replaces other data. Both have the same schema id and, in
// Protobuf, the same message type.
func (c *Codec) EncodeLike(original, json []byte) ([]byte, error) {
	if _, ok := SchemaID(original); !ok {
		return nil, errNoSchema
	}
	return c.encode(original[:headerSize:headerSize], original[headerSize:], json)
}

var errNoSchema = errors.New("the data has no schema id")

func (c *Codec) encode(header, example, json []byte) (data []byte, err error) {
	defer recoverTo(&err)
	if len(json) > maxJSON {
		return nil, fmt.Errorf("the value has more than %d MB", maxJSON>>20)
	}
	return c.format.encode(header, example, json)
}

// Decode converts the data of a record to JSON. The data begins with the id of its schema, which is
// that of the codec.
func (c *Codec) Decode(data []byte) (json []byte, err error) {
	defer recoverTo(&err)
	if _, ok := SchemaID(data); !ok {
		return nil, errNoSchema
	}
	json, err = c.format.decode(data[headerSize:])
	if err != nil {
		return nil, fmt.Errorf("the data does not match its schema: %w", err)
	}
	return json, nil
}

// recoverTo converts a panic to an error. Schemas and data come from clients, and a bug that they
// trigger in a library must not end the process.
func recoverTo(err *error) {
	if fault := recover(); fault != nil {
		*err = fmt.Errorf("it cannot be converted: %v", fault)
	}
}
