package avro

import (
	"fmt"
	"slices"
	"strings"

	"weir/schema"
)

// maxSize is the largest size of a fixed that Avro's library for Java can read.
const maxSize = 1<<31 - 9

// refusal is an error with the words of Avro's library for Java, which begin with a capital letter.
type refusal string

func (r refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// parser collects the named types of a schema and of its imports.
type parser struct {
	types     map[Name]*Type
	namespace string // of the enclosing type
}

// parseText reads the text of a schema.
func (p *parser) parseText(source string) (*Type, error) {
	r := &jsonReader{text: source, document: "schema"}
	r.skipSpace()
	if r.at == len(source) {
		return nil, refuse("Empty schema")
	}
	v, err := r.readValue()
	if err != nil {
		return nil, err
	}
	if rest := strings.TrimSpace(source[r.at:]); rest != "" {
		return nil, refuse("dangling content after end of schema: %s", rest)
	}
	p.namespace = ""
	return p.parseType(&v)
}

// parseType reads a type.
func (p *parser) parseType(v *Value) (*Type, error) {
	switch v.kind {
	case text:
		t, err := p.findType(v.text)
		if err == nil && t == nil {
			err = p.missing(v.text, "Undefined name: %s", v)
		}
		return t, err
	case list:
		return p.parseUnion(v)
	case object:
		return p.parseObject(v)
	}
	return nil, refuse("Schema not yet supported: %s", v)
}

// findType returns the type with a name, or nil. A type without a namespace is found from
// everywhere.
func (p *parser) findType(name string) (*Type, error) {
	if kind := Kind(name); kind.isPrimitive() {
		return &Type{Kind: kind}, nil
	}
	n, err := parseName(name, p.namespace)
	if err != nil {
		return nil, err
	}
	if t := p.types[n]; t != nil {
		return t, nil
	}
	n, err = parseName(name, "")
	return p.types[n], err
}

// missing returns the error for a name that findType has not found.
func (p *parser) missing(name, format string, args ...any) error {
	n, _ := parseName(name, p.namespace) // findType has checked it
	return &schema.MissingImport{Name: n.String(), Message: fmt.Sprintf(format, args...)}
}

func (p *parser) parseUnion(v *Value) (*Type, error) {
	t := &Type{Kind: Union, Items: make([]*Type, len(v.items))}
	for i := range v.items {
		branch, err := p.parseType(&v.items[i])
		if err != nil {
			return nil, err
		}
		t.Items[i] = branch
	}
	seen := map[string]bool{}
	for _, branch := range t.Items {
		if branch.Kind == Union {
			return nil, refuse("Nested union: %s", t)
		}
		name := branch.FullName()
		if seen[name] {
			return nil, refuse("Duplicate in union:%s", name)
		}
		seen[name] = true
	}
	return t, nil
}

func (p *parser) parseObject(v *Value) (t *Type, err error) {
	name, ok := v.member("type").Text()
	if !ok {
		return nil, refuse("No type: %s", v)
	}
	kind := Kind(name)
	switch kind {
	case Record, Enum, Fixed, "error":
		return p.define(v, kind)
	case Array:
		t, err = p.parseElement(v, kind, "items", "Array has no items type: %s")
	case Map:
		t, err = p.parseElement(v, kind, "values", "Map has no values type: %s")
	default:
		if kind.isPrimitive() {
			t = &Type{Kind: kind}
			break
		}
		n, err := parseName(name, p.namespace)
		if err != nil {
			return nil, err
		}
		if t := p.types[n]; t != nil {
			return t, nil
		}
		return nil, refuse("Type not supported: %s", name)
	}
	if err == nil {
		t.Properties = otherMembers(v, isTypeAttribute)
	}
	return t, err
}

// parseElement reads an array or a map. missing is the error for an object without the member.
func (p *parser) parseElement(v *Value, kind Kind, member, missing string) (*Type, error) {
	element := v.member(member)
	if element == nil {
		return nil, refuse(missing, v)
	}
	t, err := p.parseType(element)
	return &Type{Kind: kind, Items: []*Type{t}}, err
}

// isTypeAttribute reports whether Avro defines an attribute of types. All others are properties.
func isTypeAttribute(name string) bool {
	switch name {
	case "doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases":
		return true
	}
	return false
}

func isEnumAttribute(name string) bool { return name == "default" || isTypeAttribute(name) }

func isFieldAttribute(name string) bool {
	switch name {
	case "default", "doc", "name", "order", "type", "aliases":
		return true
	}
	return false
}

// otherMembers returns the members of an object that are no attributes of Avro.
func otherMembers(v *Value, isAttribute func(string) bool) []Property {
	var out []Property
	for i, name := range v.names {
		if !isAttribute(name) {
			out = append(out, Property{name, v.items[i]})
		}
	}
	return slices.Clip(out)
}

// optionalText returns a member that is a string, or nil.
func optionalText(v *Value, member string) *string {
	s, ok := v.member(member).Text()
	if !ok {
		return nil
	}
	return &s
}

// define reads a record, an enum or a fixed.
func (p *parser) define(v *Value, kind Kind) (*Type, error) {
	outer := p.namespace
	space := outer
	if own, ok := v.member("namespace").Text(); ok {
		space = own
	}
	short, ok := v.member("name").Text()
	if !ok {
		return nil, refuse("No name in schema: %s", v)
	}
	name, err := parseName(short, space)
	if err != nil {
		return nil, err
	}
	if name.Namespace == "" && Kind(name.Short).isPrimitive() {
		return nil, refuse("Schemas may not be named after primitives: %s", name)
	}
	t := &Type{Kind: kind, Definition: &Definition{Name: name, doc: optionalText(v, "doc")}}
	p.namespace = name.Namespace
	isAttribute := isTypeAttribute
	switch kind {
	case Enum:
		isAttribute = isEnumAttribute
		err = p.parseEnum(v, t)
	case Fixed:
		err = p.parseFixed(v, t)
	default:
		t.Kind = Record
		t.isError = kind != Record
		err = p.parseRecord(v, t)
	}
	if err != nil {
		return nil, err
	}
	t.Properties = otherMembers(v, isAttribute)
	p.namespace = outer
	return t, p.parseTypeAliases(v, t)
}

// addType makes a type known under its name.
func (p *parser) addType(t *Type) error {
	if p.types[t.Name] != nil {
		return refuse("Can't redefine: %s", t.Name)
	}
	p.types[t.Name] = t
	return nil
}

func (p *parser) parseEnum(v *Value, t *Type) error {
	symbols := v.member("symbols")
	if symbols == nil || symbols.kind != list {
		return refuse("Enum has no symbols: %s", v)
	}
	seen := map[string]bool{}
	for i := range symbols.items {
		symbol, ok := symbols.items[i].Text()
		if !ok {
			return refuse("Null name")
		}
		if err := checkName(symbol); err != nil {
			return err
		}
		if seen[symbol] {
			return refuse("Duplicate enum symbol: %s", symbol)
		}
		seen[symbol] = true
		t.Symbols = append(t.Symbols, symbol)
	}
	if t.unknown = optionalText(v, "default"); t.unknown != nil && !seen[*t.unknown] {
		return refuse("The Enum Default: %s is not in the enum symbol set: %s", *t.unknown, joinSymbols(t.Symbols))
	}
	return p.addType(t)
}

// joinSymbols returns a list as Java prints it.
func joinSymbols(symbols []string) string { return "[" + strings.Join(symbols, ", ") + "]" }

func (p *parser) parseFixed(v *Value, t *Type) error {
	size, ok := v.member("size").Int()
	if !ok {
		return refuse("Invalid or no size: %s", v)
	}
	if size < 0 {
		return refuse("Malformed data. Length is negative: %d", size)
	}
	if size > maxSize {
		return refuse("Cannot read arrays longer than %d bytes in Java library", maxSize)
	}
	t.Size = size
	return p.addType(t)
}

// parseTypeAliases reads other names of a type.
func (p *parser) parseTypeAliases(v *Value, t *Type) error {
	aliases, err := parseAliases(v)
	for _, alias := range aliases {
		name, err := parseName(alias, t.Name.Namespace)
		if err != nil {
			return err
		}
		t.aliases = append(t.aliases, name)
	}
	t.aliases = removeDuplicates(t.aliases)
	return err
}

// parseAliases reads the other names of a type or a field.
func parseAliases(v *Value) ([]string, error) {
	aliases := v.member("aliases")
	if aliases == nil {
		return nil, nil
	}
	if aliases.kind != list {
		return nil, refuse("aliases not an array: %s", v)
	}
	var out []string
	for i := range aliases.items {
		alias, ok := aliases.items[i].Text()
		if !ok {
			return nil, refuse("alias not a string: %s", &aliases.items[i])
		}
		out = append(out, alias)
	}
	return removeDuplicates(out), nil
}

// removeDuplicates keeps the first of equal elements.
func removeDuplicates[T comparable](elements []T) []T {
	if len(elements) < 2 {
		return elements
	}
	seen := make(map[T]bool, len(elements))
	return slices.DeleteFunc(elements, func(element T) bool {
		was := seen[element]
		seen[element] = true
		return was
	})
}
