package recordjson

import (
	"cmp"
	"fmt"
	"slices"

	"weir/schema/serializer"
)

// The forms of JSON that is encoded with a schema.
const (
	Readable = "readable"
	Standard = "standard" // Avro's JSON encoding, or Protobuf's JSON mapping
)

// PlainJSON is the valueFormat of JSON that has no schema, and is written as it is.
const PlainJSON serializer.Format = "json"

// Schema is what a line says about the schema of its key or value. Without ID and GUID, it is the
// topic's schema.
type Schema struct {
	ID      int32
	GUID    string
	Message string // the Protobuf message type
	In      string // where the id is: "prefix", "header", "file" for nowhere, or ""
}

// addSchemas sets the fields of r that say how to encode its key and value.
func (l *line) addSchemas(r *Record) error {
	if r.Form = l.Form; !slices.Contains([]string{"", Readable, Standard}, l.Form) {
		return fmt.Errorf("form: want %s or %s, not %q", Readable, Standard, l.Form)
	}
	if err := cmp.Or(r.Key.Serialize("key", l.KeyFormat), r.Value.Serialize("value", l.ValueFormat)); err != nil {
		return err
	}
	if err := r.Key.setSchema("key", Schema{l.KeySchema, l.KeySchemaGUID, l.KeyMessage, l.KeySchemaIn}); err != nil {
		return err
	}
	r.Value.Verbatim = l.Decoded != nil
	if l.Decoded != nil && l.DecodedSum != Checksum(l.Decoded) {
		r.Decoded, r.Edited, r.Forced = l.Decoded, l.DecodedSum != "", l.DecodedSum == ForcedSum
	}
	err := r.Value.setSchema("value", Schema{l.ValueSchema, l.ValueSchemaGUID, l.ValueMessage, l.ValueSchemaIn})
	if l.Form != "" && r.Value.JSON != nil {
		// A string may be the plain value beside an encoded key.
		r.Value.Encode = r.Value.Encode || r.Key.Schema == Schema{} || r.Value.JSON[0] != '"'
	}
	return err
}

// Serialize converts JSON with one of Kafka's built-in serializers. Null and Base64 stay as they are.
func (d *Data) Serialize(field string, f serializer.Format) (err error) {
	switch {
	case f == PlainJSON:
		d.JSON, d.Format = nil, f
		return nil
	case f != "" && !f.IsValid():
		return fmt.Errorf("%sFormat: want %s, not %q", field, serializer.Names, f)
	case f == "" || d.JSON == nil:
		return nil
	}
	if d.Bytes, err = f.Encode(string(d.JSON)); err != nil {
		return fmt.Errorf("the %s %w", field, err)
	}
	d.JSON, d.Format = nil, f
	return nil
}

func (d *Data) setSchema(field string, s Schema) error {
	switch {
	case d.Format != "" && s != Schema{}:
		return fmt.Errorf("want either %sFormat or a schema of the %s", field, field)
	case s.ID < 0:
		return fmt.Errorf("%sSchema: want a schema id, not %d", field, s.ID)
	case s.ID != 0 && s.GUID != "":
		return fmt.Errorf("want either %sSchema or %sSchemaGuid", field, field)
	case !slices.Contains([]string{"", "prefix", "header", "file"}, s.In):
		return fmt.Errorf("%sSchemaIn: want prefix, header or file, not %q", field, s.In)
	case s.In == "file" && s.ID != 0, s.GUID != "" && s.In != "" && s.In != "header":
		return fmt.Errorf("%sSchemaIn: want header for a GUID, and prefix or header for an id, not %q", field, s.In)
	}
	d.Schema, d.Encode = s, d.JSON != nil && s != Schema{}
	return nil
}
