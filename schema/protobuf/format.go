package protobuf

import (
	"fmt"
	"strings"

	"weir/schema"
)

// Format parses Protobuf schemas.
type Format struct{}

// Schema is a parsed Protobuf schema.
type Schema struct {
	file       *file
	references []string // the names of the imports
	text       string
}

// Parse implements schema.Format. The text is that of a .proto file, or a FileDescriptorProto in
// base64. The names of imports do not matter: all types that they define are known in the text.
func (Format) Parse(text string, imports []schema.Import) (schema.Schema, error) {
	f, _, err := parseWithImports(text, imports)
	if err != nil {
		return nil, err
	}
	references := make([]string, len(imports))
	for i, other := range imports {
		references[i] = other.Name
	}
	s := &Schema{file: f, references: references, text: printFile(f, storedForm)}
	if isBlank(s.text) {
		return nil, errEmpty
	}
	return s, nil
}

// LegacyText returns the text that earlier releases stored for a descriptor, if it differs from the
// current one, or "". They dropped validation rules, and read only the last part of a Confluent option
// that the compiler wrote in several parts.
func (Format) LegacyText(text string) string {
	d := decodeDescriptor(text)
	if d == nil {
		return ""
	}
	current, err := deserialize(d, false)
	legacy, legacyErr := deserialize(d, true)
	if legacyErr != nil || err == nil && printFile(legacy, storedForm) == printFile(current, storedForm) {
		return ""
	}
	return printFile(legacy, storedForm)
}

// parseWithImports parses a schema and its imports, and finds the definitions of all types.
func parseWithImports(text string, imports []schema.Import) (f *file, imported []*file, err error) {
	f, err = parseAny(text)
	if err != nil {
		return nil, nil, err
	}
	imported = make([]*file, len(imports))
	for i, other := range imports {
		imported[i], err = parseAny(other.Text)
		if err != nil {
			return nil, nil, fmt.Errorf("Invalid schema of the reference %s: %w", other.Name, err)
		}
	}
	return f, imported, resolveTypes(f, imported)
}

// parseAny parses a schema in either of its forms.
func parseAny(text string) (*file, error) {
	if isBlank(text) {
		return nil, errEmpty
	}
	f, err := parseFile(text)
	if err == nil {
		return f, nil
	}
	if d := decodeDescriptor(text); d != nil {
		return deserialize(d, false)
	}
	return nil, err
}

// Text implements schema.Schema. Comments are left out, and the parts of the schema are in a fixed
// order. The order of fields stays.
func (s *Schema) Text() string { return s.text }

// Identity implements schema.Schema.
func (s *Schema) Identity() string { return s.text }

// Normalized implements schema.Schema.
func (s *Schema) Normalized() (string, error) { return printFile(normalize(s.file), normalForm), nil }

// Fields implements schema.Schema. Fields of a oneof do not count.
func (s *Schema) Fields() []string {
	var names []string
	for _, m := range s.file.messages {
		for _, f := range m.fields {
			names = append(names, f.name)
		}
	}
	return names
}

// Render implements schema.Schema. The form "serialized" is a FileDescriptorProto in base64, and
// "ignore_extensions" has no extensions and no options that are extensions. All other names mean
// Text.
func (s *Schema) Render(format string) (string, error) {
	switch strings.ToLower(format) {
	case "serialized":
		return serialize(s.file, s.references)
	case "ignore_extensions":
		return printFile(s.file, withoutExtensions), nil
	}
	return s.text, nil
}
