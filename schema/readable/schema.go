package readable

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/schema"
	"weir/schema/protobuf"
)

// Limits of one value. An array of nulls takes no bytes for its elements, and a type can contain
// itself, so the size of the input bounds neither.
const (
	maxSize  = 16 << 20 // bytes of JSON or payload
	maxDepth = 1000
)

var (
	errDeep  = errors.New("values are nested too deeply")
	errLarge = fmt.Errorf("the value has more than %d MB", maxSize>>20)
)

// A Schema is a parsed schema. It and its types are safe for concurrent use.
type Schema struct {
	types []*Type      // one, except in Protobuf
	proto *protoSchema // nil for other formats
}

// A Type is what a payload is encoded with: a Protobuf message type, or a whole schema.
type Type struct {
	name   string
	index  []byte
	format format
	// lacksBytes is set if no value of the type can contain bytes.
	lacksBytes bool
}

type format interface {
	show(payload []byte) ([]byte, error)
	// write converts v. If shown is not nil, it is the readable form of original, which v replaces.
	write(w *writer, v, shown *node, original []byte) ([]byte, error)
	sample() []byte
	showStandard(payload []byte) ([]byte, error)
	writeStandard(json []byte) ([]byte, error)
}

// Parse parses a schema. imports has the schemas that it needs, each after its own dependencies.
// Showing JSON needs no schema, so the errors of a JSON Schema are reported when a value is written.
func Parse(kind schema.Type, text string, imports []schema.Import) (s *Schema, err error) {
	defer recoverTo(&err)
	switch kind {
	case schema.Avro:
		return parseAvro(text, imports)
	case schema.Protobuf:
		return parseProtobuf(text, imports)
	case schema.JSONSchema:
		return parseJSONSchema(text, imports), nil
	}
	return nil, fmt.Errorf("schemas of type %.50q are not supported", kind)
}

// Messages returns the full names of a Protobuf schema's message types, including nested ones.
func (s *Schema) Messages() (names []string) {
	if s.proto != nil {
		for _, t := range s.types {
			names = append(names, t.name)
		}
	}
	return names
}

// Type returns a type by its full name or a unique suffix of it, and the first type for "".
func (s *Schema) Type(message string) (*Type, error) {
	var found []*Type
	for _, t := range s.types {
		if message == "" || t.name == strings.TrimPrefix(message, ".") {
			return t, nil
		}
		if strings.HasSuffix(t.name, "."+message) {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, fmt.Errorf("message type %q is ambiguous: use a full name, such as %s or %s", message,
			found[0].name, found[1].name)
	case s.proto == nil:
		return nil, fmt.Errorf("cannot use message type %q: only Protobuf schemas have message types", message)
	case len(s.types) == 0:
		return nil, errors.New("the schema has no message types")
	}
	return nil, fmt.Errorf("the schema has no message type %q: use %s", message, listNames(s.Messages()))
}

// ReadType returns the type of the data that follows a schema id, and the data after its Protobuf
// message indexes.
func (s *Schema) ReadType(data []byte) (t *Type, rest []byte, err error) {
	if s.proto == nil {
		return s.types[0], data, nil
	}
	m, rest, err := s.proto.codec.ReadMessageType(data)
	if err != nil {
		return nil, nil, err
	}
	return s.proto.types[m.FullName()], rest, nil
}

// MayLackIndex is [serde.Codec.MayLackIndex].
func (s *Schema) MayLackIndex(data []byte) bool {
	return s.proto != nil && s.proto.codec.MayLackIndex(data)
}

// IsAmbiguous reports whether the message index at the beginning of data means different types to
// different serializers.
func (s *Schema) IsAmbiguous(data []byte) (is bool) {
	if s.proto != nil {
		_, _, is, _ = protobuf.ReadIndex(s.proto.codec.MessageTypes(), data) // ReadType reports the error
	}
	return is
}

// Name returns the full name of an Avro record or a Protobuf message, and otherwise "".
func (t *Type) Name() string { return t.name }

// Index returns the encoded message indexes of a Protobuf type, and otherwise nil.
func (t *Type) Index() []byte { return slices.Clip(t.index) }

// Show returns the readable form of a payload, in one line. It can share memory with the payload.
func (t *Type) Show(payload []byte) (json []byte, err error) {
	defer recoverTo(&err)
	return t.format.show(payload)
}

// Write converts the readable form to a payload, which is never nil.
func (t *Type) Write(json []byte) (payload []byte, err error) { return t.write(&writer{}, json) }

func (t *Type) write(w *writer, json []byte) (payload []byte, err error) {
	defer recoverTo(&err)
	p := parsers.Get().(*parser)
	defer p.release()
	v, err := p.parseInput(json)
	if err != nil {
		return nil, err
	}
	return t.format.write(w, v, nil, nil)
}

// Edit is Write for JSON that began as Show(original). Unchanged values keep their bytes.
func (t *Type) Edit(original, json []byte) (payload []byte, err error) {
	defer recoverTo(&err)
	text, err := t.format.show(original)
	if err != nil {
		return nil, fmt.Errorf("the original does not match its schema: %w", err)
	}
	if _, ok := t.format.(*jsonFormat); ok {
		text = original // with its line breaks
	}
	p := parser{known: identities{}}
	shown, err := p.parse(text)
	if err != nil {
		return nil, err
	}
	v, err := p.parseInput(json)
	if err != nil {
		return nil, err
	}
	if v.equals(shown) {
		return append([]byte{}, original...), nil
	}
	return t.format.write(&writer{}, v, shown, original)
}

// Sample returns a value to start from. It can violate a JSON Schema's constraints, such as patterns.
func (t *Type) Sample() []byte { return t.format.sample() }

// ShowStandard returns a payload in the standard form, which is the JSON of package serde.
func (t *Type) ShowStandard(payload []byte) (json []byte, err error) {
	defer recoverTo(&err)
	return t.format.showStandard(payload)
}

// WriteStandard reads JSON in the standard form if it is valid as such, and otherwise in the readable
// form. The warning names a value in the standard form that may have been meant in the other.
func (t *Type) WriteStandard(json []byte) (payload []byte, warning string, err error) {
	defer recoverTo(&err)
	if len(json) > maxSize {
		return nil, "", errLarge
	}
	payload, err = t.format.writeStandard(json)
	if _, isJSON := t.format.(*jsonFormat); isJSON || err == nil && t.lacksBytes {
		return payload, "", err // the two forms cannot conflict
	}
	w := &writer{isProbe: err == nil}
	readable, readableErr := t.write(w, json)
	switch {
	case err == nil:
		return payload, w.warning, nil
	case readableErr != nil:
		return nil, "", fmt.Errorf("%w; in the standard JSON encoding: %w", readableErr, err)
	}
	if w.warning != "" { // the caller cannot mean the standard form, in which the value is invalid
		return nil, "", fmt.Errorf(`%s: specify the readable form, with --readable or "form": "readable"`, w.warning)
	}
	return readable, "", nil
}

// recoverTo converts a panic to an error. Schemas and data come from clients, and a bug that they
// trigger must not stop a broker.
func recoverTo(err *error) {
	if fault := recover(); fault != nil {
		*err = fmt.Errorf("it cannot be converted: %v", fault)
	}
}
