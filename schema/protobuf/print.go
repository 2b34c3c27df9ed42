package protobuf

import (
	"slices"
	"strconv"
)

// printer writes the text of a schema.
type printer struct {
	out   []byte
	depth int // of the indentation
	form  form
}

// form says which parts of a schema the printer writes.
type form int

const (
	storedForm        form = iota // all parts
	normalForm                    // no oneofs and extensions without fields
	withoutExtensions             // no extensions, and no options that are extensions
)

// printFile returns the text of a schema in the layout of Confluent's registry.
func printFile(f *file, as form) string {
	p := &printer{form: as}
	if f.syntax != "" {
		p.writeLine("syntax = ", quote(f.syntax), ";")
	}
	if f.packageName != "" {
		p.writeLine("package ", f.packageName, ";")
	}
	if len(f.imports)+len(f.publicImports) > 0 {
		p.writeLine()
	}
	for _, name := range f.imports {
		p.writeLine("import ", quote(name), ";")
	}
	for _, name := range f.publicImports {
		p.writeLine("import public ", quote(name), ";")
	}
	options := p.selectOptions(f.options)
	if len(options) > 0 {
		p.writeLine()
	}
	p.writeOptionStatements(options)
	if len(f.messages)+len(f.enums) > 0 {
		p.writeLine()
	}
	p.writeTypes(f.messages, f.enums)
	if len(f.extends) > 0 && as != withoutExtensions {
		p.writeLine()
		p.writeExtends(f.extends)
	}
	if len(f.services) > 0 {
		p.writeLine()
	}
	for _, s := range f.services {
		p.writeService(s)
	}
	return string(p.out)
}

// begin begins a line.
func (p *printer) begin(parts ...string) {
	for range p.depth {
		p.out = append(p.out, "  "...)
	}
	p.write(parts...)
}

func (p *printer) write(parts ...string) {
	for _, part := range parts {
		p.out = append(p.out, part...)
	}
}

func (p *printer) writeLine(parts ...string) {
	p.begin(parts...)
	p.write("\n")
}

// writeBlock writes a block in braces. The function writes its lines.
func (p *printer) writeBlock(writeBody func()) {
	p.write("{\n")
	p.depth++
	writeBody()
	p.depth--
	p.begin("}")
}

// writeBody writes the block of a declaration, and ends the line. If there are no contents, the
// block is "{}", unless some were left out.
func (p *printer) writeBody(isIncomplete bool, writeContents func()) {
	start := len(p.out)
	p.write("{\n")
	before := len(p.out)
	p.depth++
	writeContents()
	p.depth--
	if len(p.out) == before && !isIncomplete {
		p.out = p.out[:start]
		p.write("{}\n")
		return
	}
	p.writeLine("}")
}

// separator writes empty lines between the parts of a block. Its depth is that of the block,
// because the empty lines of Confluent's registry are indented with the block and not with its
// contents.
type separator struct {
	p         *printer
	isStarted bool
}

// next begins a part if it has contents.
func (s *separator) next(length int) {
	if length == 0 {
		return
	}
	if s.isStarted {
		s.p.depth--
		s.p.writeLine()
		s.p.depth++
	}
	s.isStarted = true
}

func (p *printer) writeTypes(messages []*message, enums []*enum) {
	for _, m := range messages {
		p.writeMessage(m)
	}
	for _, e := range enums {
		p.writeEnum(e)
	}
}

func (p *printer) writeMessage(m *message) {
	p.begin("message ", m.name, " ")
	isIncomplete := p.form == normalForm && len(m.oneofs)+len(m.extends) > 0
	p.writeBody(isIncomplete, func() {
		s := separator{p: p}
		s.next(len(m.reserved))
		p.writeReserved(m.reserved)
		options := p.selectOptions(m.options)
		s.next(len(options))
		p.writeOptionStatements(options)
		s.next(len(m.fields))
		p.writeFields(m.fields)
		s.next(len(m.oneofs))
		for _, o := range m.oneofs {
			if len(o.fields) > 0 || p.form != normalForm {
				p.writeOneof(o)
			}
		}
		s.next(len(m.groups))
		p.writeGroups(m.groups)
		if p.form != withoutExtensions {
			s.next(len(m.extensions))
			p.writeExtensions(m.extensions)
			s.next(len(m.extends))
			p.writeExtends(m.extends)
		}
		s.next(len(m.messages) + len(m.enums))
		p.writeTypes(m.messages, m.enums)
	})
}

func (p *printer) writeExtensions(all []extensions) {
	for _, e := range all {
		p.begin("extensions ")
		p.writeNumbers(e.numbers)
		p.writeOptions(e.options)
		p.write(";\n")
	}
}

func (p *printer) writeFields(fields []*field) {
	for _, f := range fields {
		p.begin()
		if f.label != "" {
			p.write(f.label, " ")
		}
		if f.key != "" {
			p.write("map<", f.key, ", ", f.kind.text, ">")
		} else {
			p.write(f.kind.text)
		}
		p.write(" ", f.name, " = ", formatNumber(f.number))
		p.writeOptions(f.allOptions(p.form))
		p.write(";\n")
	}
}

// allOptions returns the options of a field with its default value and its name in JSON.
func (f *field) allOptions(as form) []option {
	all := slices.Clip(f.options)
	if f.defaultValue != nil {
		v := value{text: *f.defaultValue}
		if f.kind.text == "string" || !isWord(v.text) {
			v.kind = stringValue
		}
		all = append(all, option{name: "default", value: v})
	}
	if f.jsonName != nil {
		all = append(all, option{name: "json_name", value: value{kind: stringValue, text: *f.jsonName}})
	}
	if as == normalForm {
		sortOptions(all)
	}
	return all
}

// isWord reports whether a text can be read without quotes.
func isWord(text string) bool {
	for i := range len(text) {
		if !isWordByte(text[i]) {
			return false
		}
	}
	return text != ""
}

func (p *printer) writeOneof(o *oneof) {
	p.begin("oneof ", o.name, " ")
	p.writeBody(false, func() {
		s := separator{p: p}
		options := p.selectOptions(o.options)
		s.next(len(options))
		p.writeOptionStatements(options)
		s.next(len(o.fields))
		p.writeFields(o.fields)
		s.next(len(o.groups))
		p.writeGroups(o.groups)
	})
}

func (p *printer) writeGroups(groups []*group) {
	for _, g := range groups {
		p.begin()
		if g.label != "" {
			p.write(g.label, " ")
		}
		p.write("group ", g.name, " = ", formatNumber(g.number), " ")
		p.writeBody(false, func() { p.writeFields(g.fields) })
	}
}

func (p *printer) writeExtends(extends []*extend) {
	for _, e := range extends {
		if len(e.fields) == 0 && p.form == normalForm {
			continue
		}
		p.begin("extend ", e.message.text, " ")
		p.writeBody(false, func() { p.writeFields(e.fields) })
	}
}

func (p *printer) writeEnum(e *enum) {
	p.begin("enum ", e.name, " ")
	p.writeBody(false, func() {
		p.writeReserved(e.reserved)
		p.writeOptionStatements(p.selectOptions(e.options))
		for _, v := range e.values {
			p.begin(v.name, " = ", formatNumber(v.number))
			p.writeOptions(v.options)
			p.write(";\n")
		}
	})
}

func (p *printer) writeService(s *service) {
	p.begin("service ", s.name, " ")
	p.writeBody(false, func() {
		parts := separator{p: p}
		options := p.selectOptions(s.options)
		parts.next(len(options))
		p.writeOptionStatements(options)
		parts.next(len(s.methods))
		for _, m := range s.methods {
			p.writeMethod(m)
		}
	})
}

func (p *printer) writeMethod(m *method) {
	p.begin("rpc ", m.name, " (", describeStream(m.requestStreams), m.request.text, ") returns (",
		describeStream(m.responseStreams), m.response.text, ")")
	options := p.selectOptions(m.options)
	if len(options) > 0 {
		p.write(" ")
		p.writeBlock(func() { p.writeOptionStatements(options) })
	}
	p.write(";\n")
}

func describeStream(isStream bool) string {
	if isStream {
		return "stream "
	}
	return ""
}

func (p *printer) writeReserved(reserved []numbers) {
	for _, n := range reserved {
		p.begin("reserved ")
		p.writeNumbers(n)
		p.write(";\n")
	}
}

func (p *printer) writeNumbers(all numbers) {
	for i, n := range all {
		if i > 0 {
			p.write(", ")
		}
		switch {
		case n.name != "":
			p.write(quote(n.name))
		case n.first == n.last:
			p.write(formatNumber(n.first))
		case n.last == maxNumber:
			p.write(formatNumber(n.first), " to max")
		default:
			p.write(formatNumber(n.first), " to ", formatNumber(n.last))
		}
	}
}

func formatNumber(n int32) string { return strconv.Itoa(int(n)) }
