package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// The limits of a schema keep the cost of its full names in proportion to the length of its text.
// Protobuf's libraries read records to the same depth.
const (
	maxDepth  = 100  // of messages, and of the values of options
	maxName   = 1000 // bytes of a full name
	maxShared = 100  // ranges of extensions with the same options, which the normal form repeats
)

// parser reads the declarations of a file. Its methods begin after the word that names the kind of
// declaration.
type parser struct {
	scanner
	file    *file
	defined map[string]int // where the messages, enums and services of the file begin
	depth   int
	length  int // of the full name of the message around the next declaration

	isEdition bool
}

// parseFile parses the text of a schema.
func parseFile(text string) (*file, error) {
	p := &parser{scanner: scanner{text: text}, file: &file{}, defined: map[string]int{}}
	for isFirst := true; !p.isAtEnd(); isFirst = false {
		if !p.accept(';') {
			p.parseDeclaration(isFirst)
		}
	}
	return p.file, p.err
}

func (p *parser) parseDeclaration(isFirst bool) {
	start := p.at
	switch word := p.readWord(); word {
	case "syntax":
		p.parseSyntax(start, isFirst)
	case "package":
		p.file.packageName = p.readName()
		p.enter(p.file.packageName)
		p.expect(';')
	case "import":
		p.parseImport()
	case "option":
		p.file.options = append(p.file.options, p.parseOptionStatement())
	case "message":
		m := p.parseMessage()
		p.define("type", m.name, start)
		p.file.messages = append(p.file.messages, m)
	case "enum":
		e := p.parseEnum()
		p.define("type", e.name, start)
		p.file.enums = append(p.file.enums, e)
	case "service":
		s := p.parseService()
		p.define("service", s.name, start)
		p.file.services = append(p.file.services, s)
	case "extend":
		p.file.extends = append(p.file.extends, p.parseExtend())
	case "edition":
		p.parseEdition(start, isFirst)
	default:
		p.fail(start, "unexpected label: %s", word)
	}
}

// define records where a declaration of the file begins, and refuses a second one with its name.
func (p *parser) define(what, name string, start int) {
	earlier, isDefined := p.defined[what+name]
	if isDefined && p.err == nil {
		p.stop(fmt.Errorf("Could not parse Protobuf - %s (%s) is already defined at %s",
			name, p.describePosition(start), p.describePosition(earlier)))
	}
	p.defined[what+name] = start
}

func (p *parser) parseSyntax(start int, isFirst bool) {
	if p.file.syntax != "" {
		p.fail(start, "too many syntax definitions")
	}
	p.expect('=')
	if !isFirst {
		p.fail(start, "'syntax' element must be the first declaration in a file")
	}
	p.file.syntax = p.readString()
	if p.file.syntax != "proto2" && p.file.syntax != "proto3" {
		p.fail(start, "unexpected syntax: %s", p.file.syntax)
	}
	p.expect(';')
}

// parseEdition makes the parser translate the file to proto2, which is also how the descriptor of an
// edition is stored. Clients that cannot parse editions can then read the stored text.
func (p *parser) parseEdition(start int, isFirst bool) {
	if !isFirst {
		p.fail(start, "'edition' element must be the first declaration in a file")
	}
	p.expect('=')
	if edition := p.readString(); edition != "2023" && edition != "2024" {
		p.fail(start, "unexpected edition: %s", edition)
	}
	p.expect(';')
	p.isEdition = true
}

func (p *parser) parseImport() {
	list := &p.file.imports
	name := p.readStringOrWord()
	if name == "public" {
		list = &p.file.publicImports
		name = p.readStringOrWord()
	} else if name == "weak" && p.peekByte() != ';' {
		name = p.readStringOrWord() // an ordinary import, as in a descriptor
	}
	*list = append(*list, cleanPath(name))
	p.expect(';')
}

func (p *parser) readStringOrWord() string {
	if next := p.peekByte(); next == '"' || next == '\'' {
		return p.readString()
	}
	return p.readWord()
}

// cleanPath removes the parts of a path that have no meaning. References use the clean names.
func cleanPath(name string) string {
	name = strings.ReplaceAll(name, `\`, "/")
	var parts []string
	for part := range strings.SplitSeq(name, "/") {
		if part != "" && part != "." {
			parts = append(parts, part)
		}
	}
	clean := strings.Join(parts, "/")
	if strings.HasPrefix(name, "/") {
		return "/" + clean
	}
	return cmp.Or(clean, ".")
}

// enter begins a package, a message, an enum or the value of an option, which has no name. The
// caller must call leave at its end.
func (p *parser) enter(name string) {
	p.depth += strings.Count(name, ".") + 1
	p.length += len(name) + 1
	if p.depth > maxDepth {
		p.fail(p.at, "more than %d levels of nested names or values", maxDepth)
	}
	if p.length > maxName {
		p.fail(p.at, "a full name has more than %d bytes", maxName)
	}
}

func (p *parser) leave(name string) {
	p.depth -= strings.Count(name, ".") + 1
	p.length -= len(name) + 1
}

func (p *parser) parseMessage() *message {
	m := &message{name: p.readName()}
	p.enter(m.name)
	defer p.leave(m.name)
	for p.expect('{'); !p.accept('}'); {
		if !p.accept(';') {
			p.parseMember(m)
		}
	}
	return m
}

// parseMember parses one declaration in a message.
func (p *parser) parseMember(m *message) {
	start := p.at
	switch word := p.readWord(); word {
	case "option":
		m.options = append(m.options, p.parseOptionStatement())
	case "reserved":
		m.reserved = append(m.reserved, p.parseReserved(start))
	case "message":
		m.messages = append(m.messages, p.parseMessage())
	case "enum":
		m.enums = append(m.enums, p.parseEnum())
	case "extend":
		m.extends = append(m.extends, p.parseExtend())
	case "oneof":
		m.oneofs = append(m.oneofs, p.parseOneof())
	case "extensions":
		e := extensions{numbers: p.parseNumbers(start, false)}
		e.options = p.parseOptions()
		if len(e.options) > 0 && len(e.numbers) > maxShared {
			p.fail(start, "more than %d ranges of extensions have the same options", maxShared)
		}
		p.expect(';')
		m.extensions = append(m.extensions, e)
	default:
		f, g := p.parseField(start, word)
		if g != nil {
			m.groups = append(m.groups, g)
		} else {
			m.fields = append(m.fields, f)
		}
	}
}

// parseField parses a field or a group whose first word was read.
func (p *parser) parseField(start int, word string) (*field, *group) {
	f := &field{}
	switch word {
	case "required", "optional", "repeated":
		if word == "required" && p.file.syntax == "proto3" {
			p.fail(start, "'required' label forbidden in proto3 field declarations")
		}
		f.label, word = word, p.readWord()
	default:
		if p.file.syntax != "proto3" && (word != "map" || p.peekByte() != '<') {
			if !p.isEdition {
				p.fail(start, "unexpected label: %s", word)
			}
			f.label = "optional"
		}
	}
	p.parseType(f, word)
	if f.key != "" && f.label != "" {
		p.fail(start, "'map' type cannot have label")
	}
	if word == "group" {
		return nil, p.parseGroup(f.label)
	}
	p.finishField(f)
	return f, nil
}

// parseType parses the type of a field whose first word was read.
func (p *parser) parseType(f *field, word string) {
	f.kind.text = word
	if word != "map" {
		return
	}
	p.expect('<')
	f.key = p.readWord()
	p.expect(',')
	f.kind.text = p.readWord()
	p.expect('>')
}

// finishField parses what follows the type of a field.
func (p *parser) finishField(f *field) {
	f.name = p.readFieldName()
	p.expect('=')
	f.number = p.readNumber()
	for _, o := range p.parseOptions() {
		text := o.value.text
		switch {
		case o.name == "default" && len(o.path) == 0:
			f.defaultValue = &text
		case o.name == "json_name" && len(o.path) == 0:
			f.jsonName = &text
		default:
			f.options = append(f.options, o)
		}
	}
	p.expect(';')
}

func (p *parser) parseGroup(label string) *group {
	g := &group{label: label, name: p.readWord()}
	p.expect('=')
	g.number = p.readNumber()
	for p.expect('{'); !p.accept('}'); {
		start := p.at
		f, inner := p.parseField(start, p.readWord())
		if inner != nil {
			p.fail(start, "expected field declaration, was group %s", inner.name)
		}
		g.fields = append(g.fields, f)
	}
	return g
}

func (p *parser) parseOneof() *oneof {
	o := &oneof{name: p.readName()}
	for p.expect('{'); !p.accept('}'); {
		switch word := p.readWord(); word {
		case "group":
			o.groups = append(o.groups, p.parseGroup(""))
		case "option":
			o.options = append(o.options, p.parseOptionStatement())
		default:
			f := &field{}
			p.parseType(f, word)
			p.finishField(f)
			o.fields = append(o.fields, f)
		}
	}
	return o
}

func (p *parser) parseReserved(start int) numbers {
	n := p.parseNumbers(start, true)
	p.expect(';')
	return n
}

// parseNumbers parses numbers, and names if they are allowed, up to a semicolon or options. start
// is where the statement begins.
func (p *parser) parseNumbers(start int, allowsNames bool) (all numbers) {
	for {
		next := p.peekByte()
		isIdentifier := p.isEdition && !isDigit(next) && next != '-'
		if allowsNames && (next == '"' || next == '\'' || isIdentifier) {
			all = append(all, numberRange{name: p.readStringOrWord()})
		} else {
			all = append(all, p.parseRange(start))
		}
		next = p.peekByte()
		if p.err != nil || next == ';' || next == '[' {
			return all
		}
		if p.readByte() != ',' {
			p.fail(p.at, "expected ',' or ';'")
		}
	}
}

func (p *parser) parseRange(start int) numberRange {
	first := p.readNumber()
	if next := p.peekByte(); next == ',' || next == ';' || next == '[' {
		return numberRange{first: first, last: first}
	}
	if p.readWord() != "to" {
		p.fail(start, "expected ',', ';', or 'to'")
	}
	before := p.at
	if p.readWord() == "max" {
		return numberRange{first: first, last: maxNumber}
	}
	if p.err == nil {
		p.at = before
	}
	return numberRange{first: first, last: p.readNumber()}
}

func (p *parser) parseEnum() *enum {
	e := &enum{name: p.readName()}
	p.enter(e.name)
	defer p.leave(e.name)
	for p.expect('{'); !p.accept('}'); {
		if p.accept(';') {
			continue
		}
		start := p.at
		switch name := p.readWord(); name {
		case "option":
			e.options = append(e.options, p.parseOptionStatement())
		case "reserved":
			e.reserved = append(e.reserved, p.parseReserved(start))
		default:
			if name != "" && isDigit(name[0]) {
				p.fail(start, "field and constant names cannot start with a digit")
			}
			p.expect('=')
			e.values = append(e.values, enumValue{name: name, number: p.readNumber(), options: p.parseOptions()})
			p.expect(';')
		}
	}
	return e
}

func (p *parser) parseExtend() *extend {
	e := &extend{message: typeName{text: p.readName()}}
	for p.expect('{'); !p.accept('}'); {
		start := p.at
		f, g := p.parseField(start, p.readWord())
		if g != nil {
			p.fail(start, "a group cannot extend a message: use a field with a message instead")
		}
		e.fields = append(e.fields, f)
	}
	return e
}

func (p *parser) parseService() *service {
	s := &service{name: p.readName()}
	for p.expect('{'); !p.accept('}'); {
		if p.accept(';') {
			continue
		}
		start := p.at
		switch word := p.readWord(); word {
		case "rpc":
			s.methods = append(s.methods, p.parseMethod(start))
		case "option":
			s.options = append(s.options, p.parseOptionStatement())
		default:
			p.fail(start, "unexpected label: %s", word)
		}
	}
	return s
}

// parseMethod parses a method. start is where its statement begins.
func (p *parser) parseMethod(start int) *method {
	m := &method{name: p.readName()}
	m.request.text, m.requestStreams = p.parseMessages()
	if p.readWord() != "returns" {
		p.fail(start, "expected 'returns'")
	}
	m.response.text, m.responseStreams = p.parseMessages()
	if !p.accept('{') {
		p.expect(';')
		return m
	}
	for !p.accept('}') {
		if p.accept(';') {
			continue
		}
		before := p.at
		if word := p.readWord(); word != "option" {
			p.fail(before, "unexpected label: %s", word)
		}
		m.options = append(m.options, p.parseOptionStatement())
	}
	return m
}

// parseMessages parses the requests or responses of a method.
func (p *parser) parseMessages() (name string, isStream bool) {
	p.expect('(')
	name = p.readWord()
	if name == "stream" {
		name, isStream = p.readWord(), true
	}
	p.expect(')')
	return name, isStream
}

// errEmpty refuses a text without any declaration.
var errEmpty = errors.New("Empty schema")

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
