package avro

import (
	"slices"
	"strconv"

	"weir/schema"
)

// printer writes types as JSON, with the attributes in the order of Avro's library for Java.
type printer struct {
	out       []byte
	known     map[Name]bool // types whose name is enough, because their definition was written
	namespace string        // of the enclosing type
	isNormal  bool          // whether to write the normal form
	isSorted  bool          // whether to sort properties and aliases
	err       error         // the first default that does not fit its type

	defaults   map[*Field]bool // whether the defaults that were looked at fit their types
	open       map[*Type]bool  // the records around the current field
	unfinished map[*Type]bool  // records to write without their fields
}

// String returns the type with the definitions of all types that it needs.
func (t *Type) String() string {
	p := &printer{known: map[Name]bool{}}
	return string(p.print(t))
}

func (p *printer) print(t *Type) []byte {
	p.printType(t)
	return p.out
}

// printMember begins an object, or adds a member whose value follows.
func (p *printer) printMember(name string) {
	if last := len(p.out) - 1; last < 0 || p.out[last] != '{' {
		p.out = append(p.out, ',')
	}
	p.out = append(schema.AppendQuoted(p.out, name), ':')
}

// printText adds a member that is a string, unless it is nil.
func (p *printer) printText(name string, s *string) {
	if s != nil {
		p.printMember(name)
		p.out = schema.AppendQuoted(p.out, *s)
	}
}

func (p *printer) printList(name string, elements []string) {
	p.printMember(name)
	p.out = append(p.out, '[')
	for i, element := range elements {
		p.out = schema.AppendQuoted(appendComma(p.out, i), element)
	}
	p.out = append(p.out, ']')
}

func (p *printer) printType(t *Type) {
	switch {
	case t.Definition != nil:
		p.printNamed(t)
		return
	case t.Kind == Union:
		p.out = append(p.out, '[')
		for i, branch := range t.Items {
			p.out = appendComma(p.out, i)
			p.printType(branch)
		}
		p.out = append(p.out, ']')
		return
	case t.Kind.isPrimitive() && len(t.Properties) == 0:
		p.out = schema.AppendQuoted(p.out, string(t.Kind))
		return
	}
	kind := string(t.Kind)
	p.out = append(p.out, '{')
	p.printText("type", &kind)
	switch t.Kind {
	case Array:
		p.printMember("items")
		p.printType(t.Items[0])
	case Map:
		p.printMember("values")
		p.printType(t.Items[0])
	}
	p.printProperties(t.Properties)
	p.out = append(p.out, '}')
}

// printNamed writes a definition, or the name of a type that is known already.
func (p *printer) printNamed(t *Type) {
	if p.known[t.Name] {
		p.out = schema.AppendQuoted(p.out, t.Name.relativeTo(p.namespace))
		return
	}
	p.known[t.Name] = true
	kind := string(t.Kind)
	if t.isError && !p.isNormal {
		kind = "error"
	}
	p.out = append(p.out, '{')
	p.printText("type", &kind)
	p.printText("name", &t.Name.Short)
	if t.Name.Namespace != p.namespace {
		p.printText("namespace", &t.Name.Namespace)
	}
	if t.doc != nil && (*t.doc != "" || !p.isNormal) {
		p.printText("doc", t.doc)
	}
	switch t.Kind {
	case Record:
		if p.unfinished[t] {
			p.out = append(p.out, '}')
			return
		}
		p.printFields(t)
	case Enum:
		p.printList("symbols", t.Symbols)
		p.printText("default", t.unknown)
	case Fixed:
		p.printMember("size")
		p.out = strconv.AppendInt(p.out, int64(t.Size), 10)
	}
	p.printProperties(t.Properties)
	p.printTypeAliases(t)
	p.out = append(p.out, '}')
}

func (p *printer) printFields(t *Type) {
	outer := p.namespace
	p.namespace = t.Name.Namespace
	if p.open == nil {
		p.open = map[*Type]bool{}
	}
	p.open[t] = true
	p.printMember("fields")
	p.out = append(p.out, '[')
	for i := range t.Fields {
		p.out = appendComma(p.out, i)
		p.printField(&t.Fields[i])
	}
	p.out = append(p.out, ']')
	delete(p.open, t)
	p.namespace = outer
}

func (p *printer) printField(f *Field) {
	p.out = append(p.out, '{')
	p.printText("name", &f.Name)
	p.printMember("type")
	p.printType(f.Type)
	p.printText("doc", f.doc)
	if f.value != nil {
		p.printMember("default")
		p.printDefault(f)
	}
	if f.order != "" {
		p.printText("order", &f.order)
	}
	aliases := f.aliases
	if p.isSorted {
		aliases = slices.SortedFunc(slices.Values(aliases), schema.CompareText)
	}
	if len(aliases) > 0 {
		p.printList("aliases", aliases)
	}
	p.printProperties(f.properties)
	p.out = append(p.out, '}')
}

func (p *printer) printTypeAliases(t *Type) {
	aliases := t.aliases
	if p.isSorted {
		aliases = slices.SortedFunc(slices.Values(aliases), func(a, b Name) int {
			return schema.CompareText(a.String(), b.String())
		})
	}
	written := make([]string, len(aliases))
	for i, alias := range aliases {
		written[i] = alias.relativeTo(t.Name.Namespace)
	}
	if len(written) > 0 {
		p.printList("aliases", written)
	}
}

func (p *printer) printProperties(properties []Property) {
	if p.isSorted {
		properties = slices.SortedFunc(slices.Values(properties), func(a, b Property) int {
			return schema.CompareText(a.Name, b.Name)
		})
	}
	for i := range properties {
		value := properties[i].Value
		if p.isSorted {
			value = value.sorted()
		}
		p.printMember(properties[i].Name)
		p.out = value.appendTo(p.out)
	}
}
