package avro

import (
	"strings"

	"weir/schema"
)

// Format parses Avro schemas.
type Format struct{}

// Schema is a parsed Avro schema.
type Schema struct {
	Type     *Type
	text     string
	imported map[Name]bool // the types that the text names without their definition
}

// Parse implements schema.Format. The names of imports do not matter: all types that they define
// are known in the text.
func (Format) Parse(text string, imports []schema.Import) (schema.Schema, error) {
	s, err := Parse(text, imports)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Parse is Format.Parse for callers that need the types of the schema.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	p := &parser{types: map[Name]*Type{}}
	for _, i := range imports {
		if _, err := p.parseText(i.Text); err != nil {
			return nil, refuse("The schema of the reference %s is invalid: %s", i.Name, err)
		}
	}
	s := &Schema{imported: make(map[Name]bool, len(p.types))}
	for name := range p.types {
		s.imported[name] = true
	}
	t, err := p.parseText(text)
	if err != nil {
		return nil, err
	}
	s.Type = t
	s.text = string(s.newPrinter(false).print(t))
	return s, nil
}

// newPrinter returns a printer that writes imported types by name.
func (s *Schema) newPrinter(isNormal bool) *printer {
	p := &printer{isNormal: isNormal, isSorted: isNormal, known: make(map[Name]bool, len(s.imported))}
	for name := range s.imported {
		p.known[name] = true
	}
	return p
}

// Text implements schema.Schema. All properties stay, and the order of fields, symbols and branches
// too. Attributes without an effect are left out.
func (s *Schema) Text() string { return s.text }

// Identity implements schema.Schema. It has the definitions of imported types, because a client may
// write them into the text. The order of properties and aliases does not matter.
func (s *Schema) Identity() string {
	p := &printer{known: map[Name]bool{}, isSorted: true}
	return string(p.print(s.Type))
}

// Normalized implements schema.Schema. The normal form sorts properties and aliases, and writes
// defaults as their type writes them. A default that does not fit its type is an error.
func (s *Schema) Normalized() (string, error) {
	p := s.newPrinter(true)
	out := p.print(s.Type)
	return string(out), p.err
}

// Fields implements schema.Schema.
func (s *Schema) Fields() []string {
	if s.Type.Kind != Record {
		return nil
	}
	names := make([]string, len(s.Type.Fields))
	for i := range s.Type.Fields {
		names[i] = s.Type.Fields[i].Name
	}
	return names
}

// Render implements schema.Schema. The form "resolved" also has the definitions of imported types.
// All other names mean Text.
func (s *Schema) Render(format string) (string, error) {
	if !strings.EqualFold(format, "resolved") {
		return s.text, nil
	}
	return s.Type.String(), nil
}
