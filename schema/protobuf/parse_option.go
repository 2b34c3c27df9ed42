package protobuf

import (
	"slices"
	"strings"
)

// parseOptionStatement parses what follows the word "option".
func (p *parser) parseOptionStatement() option {
	o := p.parseOption()
	p.expect(';')
	return o
}

// parseOptions parses the options in brackets after a field or another declaration, if it has some.
func (p *parser) parseOptions() (all []option) {
	if !p.accept('[') {
		return nil
	}
	for p.err == nil {
		all = append(all, p.parseOption())
		if p.accept(']') {
			break
		}
		if !p.accept(',') {
			p.fail(p.at, "Expected ',' or ']'")
		}
	}
	return all
}

func (p *parser) parseOption() option {
	var o option
	o.name, o.isExtension = p.parseOptionName()
	for p.peekByte() == '.' {
		p.at++
		name, isExtension := p.parseOptionName()
		if isExtension {
			o.path = append(o.path, part{name, true})
			continue
		}
		for name := range strings.SplitSeq(name, ".") {
			o.path = append(o.path, part{name, false})
		}
	}
	if p.readByte() != '=' {
		p.fail(p.at, "expected '=' in option")
	}
	o.value = p.parseValue()
	if p.isEdition && o.isDelimited() {
		p.fail(p.at, "message_encoding = DELIMITED is not supported; use a proto2 group")
	}
	return o
}

// isDelimited reports whether an option selects the only feature of editions that makes records
// unreadable with the translation to proto2.
func (o *option) isDelimited() bool {
	return !o.isExtension && strings.HasPrefix(o.name, "features") && (o.value.text == "DELIMITED" ||
		slices.ContainsFunc(o.value.entries, func(e entry) bool { return e.value.text == "DELIMITED" }))
}

// parseOptionName parses a name. The name of an extension is in parentheses. The name of a type in
// brackets keeps them.
func (p *parser) parseOptionName() (name string, isExtension bool) {
	start := p.peekByte()
	name = p.readName()
	if start == '[' {
		name = "[" + name + "]"
	}
	return name, start == '('
}

func (p *parser) parseValue() value {
	p.enter("")
	defer p.leave("")
	switch p.peekByte() {
	case '"', '\'':
		return value{kind: stringValue, text: p.readString()}
	case '{':
		p.at++
		return value{kind: messageValue, entries: p.parseEntries()}
	case '[':
		p.at++
		return value{kind: listValue, list: p.parseList()}
	}
	return value{text: p.readWord()}
}

func (p *parser) parseList() (list []value) {
	for !p.accept(']') {
		list = append(list, p.parseValue())
		if !p.accept(',') && p.peekByte() != ']' {
			p.fail(p.at, "expected ',' or ']'")
		}
	}
	return list
}

// parseEntries parses the fields of a message up to its closing brace. The values of a field that
// is there several times become a list.
func (p *parser) parseEntries() (entries []entry) {
	positions := map[string]int{}
	for !p.accept('}') {
		key, _ := p.parseOptionName()
		if p.peekByte() != '{' && p.readByte() != ':' {
			p.fail(p.at, "expected ':' in option")
		}
		v := p.parseValue()
		if at, isThere := positions[key]; isThere {
			entries[at].value = joinValues(entries[at].value, v)
		} else {
			positions[key] = len(entries)
			entries = append(entries, entry{key, v})
		}
		if !p.accept(',') {
			p.accept(';')
		}
	}
	return entries
}

// joinValues returns a list with the values of a field that is there twice.
func joinValues(a, b value) value {
	if a.kind != listValue {
		a = value{kind: listValue, list: []value{a}}
	}
	if b.kind == listValue {
		a.list = append(a.list, b.list...)
	} else {
		a.list = append(a.list, b)
	}
	return a
}
