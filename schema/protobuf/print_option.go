package protobuf

import (
	"slices"
	"strings"
)

var quoter = strings.NewReplacer("\a", `\a`, "\b", `\b`, "\f", `\f`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\v", `\v`,
	`\`, `\\`, `'`, `\'`, `"`, `\"`)

func quote(text string) string { return `"` + quoter.Replace(text) + `"` }

// selectOptions returns the options that the printer writes. Confluent's extensions always stay.
func (p *printer) selectOptions(options []option) []option {
	if p.form != withoutExtensions {
		return options
	}
	return slices.DeleteFunc(slices.Clone(options), func(o option) bool {
		return o.isExtension && !strings.HasPrefix(o.name, "confluent.")
	})
}

func (p *printer) writeOptionStatements(options []option) {
	for i := range options {
		p.begin("option ")
		p.writeOption(&options[i])
		p.write(";\n")
	}
}

// writeOptions writes the options of a field or another declaration in brackets.
func (p *printer) writeOptions(options []option) {
	options = p.selectOptions(options)
	switch len(options) {
	case 0:
	case 1:
		p.write(" [")
		p.writeOption(&options[0])
		p.write("]")
	default:
		p.write(" ")
		p.writeList(len(options), func(i int) { p.writeOption(&options[i]) })
	}
}

func (p *printer) writeOption(o *option) {
	p.writePart(part{o.name, o.isExtension})
	for _, name := range o.path {
		p.write(".")
		p.writePart(name)
	}
	p.write(" = ")
	if o.value.kind == listValue && len(o.value.list) == 1 {
		p.write("[")
		p.writeValue(&o.value.list[0])
		p.write("]")
		return
	}
	p.writeValue(&o.value)
}

func (p *printer) writePart(name part) {
	if name.isExtension {
		p.write("(", name.name, ")")
	} else {
		p.write(name.name)
	}
}

func (p *printer) writeValue(v *value) {
	switch v.kind {
	case wordValue:
		p.write(v.text)
	case stringValue:
		p.write(quote(v.text))
	case listValue:
		p.writeList(len(v.list), func(i int) { p.writeValue(&v.list[i]) })
	case messageValue:
		p.writeBlock(func() {
			for i := range v.entries {
				p.begin(v.entries[i].key, ": ")
				p.writeValue(&v.entries[i].value)
				p.endItem(i, len(v.entries))
			}
		})
	}
}

// writeList writes a list in brackets, with a line or more for each item.
func (p *printer) writeList(length int, writeItem func(i int)) {
	p.write("[\n")
	p.depth++
	for i := range length {
		p.begin()
		writeItem(i)
		p.endItem(i, length)
	}
	p.depth--
	p.begin("]")
}

// endItem ends the line of an item. All items but the last are followed by a comma.
func (p *printer) endItem(i, length int) {
	if i < length-1 {
		p.write(",")
	}
	p.write("\n")
}
