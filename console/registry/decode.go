package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"weir/registry/serde"
)

// Decoded is a key or a value that was decoded with its schema.
type Decoded struct {
	Format string // Avro, Protobuf or JSON Schema
	Type   string // the name of the record or the message, or ""
	Schema int32  // the id of the schema
	JSON   []byte
}

// reader decodes data that has one particular schema.
type reader interface {
	decode(data []byte) (*Decoded, error)
}

// maxData limits the data to decode, in bytes. As JSON, the data can take much more memory.
const maxData = 1 << 20

// SchemaID reports whether data begins like the output of a serializer for a schema registry. It
// also returns the id of the schema.
func SchemaID(data []byte) (id int32, ok bool) { return serde.SchemaID(data) }

// Decode decodes data with the schema whose id is in the data.
func (r *Registry) Decode(ctx context.Context, data []byte) (d *Decoded, err error) {
	id, ok := SchemaID(data)
	if !ok {
		return nil, errors.New("the data has no schema ID")
	}
	if len(data) > maxData {
		return nil, fmt.Errorf("data of more than %d MB is not decoded", maxData>>20)
	}
	by, err := r.readerFor(ctx, id)
	if err != nil {
		return nil, err
	}
	if d, err = decodeSafely(by, data[5:]); err != nil {
		return nil, fmt.Errorf("the data does not match schema %d: %.300s", id, err.Error())
	}
	d.Schema = id
	return d, nil
}

func decodeSafely(by reader, data []byte) (d *Decoded, err error) {
	defer recoverTo(&err)
	return by.decode(data)
}

// recoverTo converts a panic to an error. Schemas and data come from clients, and a bug that they
// trigger in a library must not end the broker.
func recoverTo(err *error) {
	if fault := recover(); fault != nil {
		*err = fmt.Errorf("it cannot be read: %v", fault)
	}
}

// jsonReader decodes data with a JSON Schema. The data is already JSON, so the schema is not
// needed.
type jsonReader struct{}

func (jsonReader) decode(data []byte) (*Decoded, error) {
	if !json.Valid(data) {
		return nil, errors.New("it is not JSON")
	}
	return &Decoded{Format: "JSON Schema", JSON: data}, nil
}
