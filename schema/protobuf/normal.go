package protobuf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// normalize returns the normal form of a schema: all types have their full names, and the order of
// parts that have no order is fixed. Messages, enums and methods stay in their order, because
// records refer to messages by their positions.
func normalize(f *file) *file {
	syntax := f.syntax
	if syntax == "proto2" {
		syntax = "" // which means the same
	}
	return &file{
		syntax:        syntax,
		packageName:   f.packageName,
		imports:       slices.Compact(slices.Sorted(slices.Values(f.imports))),
		publicImports: slices.Compact(slices.Sorted(slices.Values(f.publicImports))),
		options:       normalizeOptions(f.options),
		messages:      normalizeMessages(f.messages),
		enums:         normalizeEnums(f.enums),
		extends:       normalizeExtends(f.extends),
		services:      normalizeServices(f.services),
	}
}

func normalizeMessages(messages []*message) (out []*message) {
	for _, m := range messages {
		if m.isMapEntry() {
			continue // normalizeFields writes the map
		}
		n := &message{
			name:     m.name,
			reserved: normalizeNumbers(m.reserved),
			options:  normalizeOptions(m.options),
			fields:   normalizeFields(m.fields),
			oneofs:   normalizeOneofs(m.oneofs),
			groups:   normalizeGroups(m.groups),
			extends:  normalizeExtends(m.extends),
			messages: normalizeMessages(m.messages),
			enums:    normalizeEnums(m.enums),
		}
		for _, e := range m.extensions {
			options := normalizeOptions(e.options)
			for _, numberRange := range e.numbers {
				n.extensions = append(n.extensions, extensions{numbers{numberRange}, options})
			}
		}
		slices.SortStableFunc(n.extensions, func(a, b extensions) int {
			return compareRanges(a.numbers[0], b.numbers[0])
		})
		out = append(out, n)
	}
	return out
}

// isMapEntry reports whether a message is the type that descriptors use for the entries of a map.
func (m *message) isMapEntry() bool {
	isMarked := func(o option) bool { return o.name == "map_entry" && o.value.text == "true" }
	return slices.ContainsFunc(m.options, isMarked) && m.findField(entryKey) != nil && m.findField(entryValue) != nil
}

func (m *message) findField(number int32) *field {
	for _, f := range m.fields {
		if f.number == number {
			return f
		}
	}
	return nil
}

// entryTypes returns the types of the keys and the values if the field is a map.
func (f *field) entryTypes() (key, value typeName) {
	if f.key != "" {
		return typeName{text: f.key}, f.kind
	}
	if d := f.kind.definition; d != nil && d.message != nil && d.message.isMapEntry() {
		return d.message.findField(entryKey).kind, d.message.findField(entryValue).kind
	}
	return typeName{}, f.kind
}

func normalizeNumbers(all []numbers) (out []numbers) {
	for _, n := range all {
		for _, r := range n {
			out = append(out, numbers{r})
		}
	}
	slices.SortFunc(out, func(a, b numbers) int { return compareRanges(a[0], b[0]) })
	return out
}

// compareRanges puts names after numbers.
func compareRanges(a, b numberRange) int {
	if a.name != "" && b.name == "" {
		return 1
	}
	if a.name == "" && b.name != "" {
		return -1
	}
	return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last), cmp.Compare(a.name, b.name))
}

func normalizeFields(fields []*field) []*field {
	out := make([]*field, len(fields))
	for i, f := range fields {
		n := *f
		n.options = normalizeOptions(f.options)
		n.defaultValue = normalizeDefault(f)
		key, value := f.entryTypes()
		n.key, n.kind = key.text, value.normalize()
		if n.key != "" {
			n.label = ""
		}
		out[i] = &n
	}
	slices.SortStableFunc(out, func(a, b *field) int { return cmp.Compare(a.number, b.number) })
	return out
}

// normalize returns the name of a type with its package.
func (t typeName) normalize() typeName {
	if t.definition != nil {
		t.text = "." + strings.Join(t.definition.names(false), ".")
	}
	return t
}

// normalizeDefault writes the default of a number as decimal digits.
func normalizeDefault(f *field) *string {
	if f.defaultValue == nil {
		return nil
	}
	text := *f.defaultValue
	switch f.kind.text {
	case "string", "bytes", "bool":
	case "float", "double":
		n, err := strconv.ParseFloat(text, 64)
		if err == nil && n-n == 0 { // no infinity
			text = strconv.FormatFloat(n, 'f', -1, 64)
		}
	default:
		n, err := strconv.ParseInt(text, 0, 64)
		if err == nil && f.kind.definition == nil {
			text = strconv.FormatInt(n, 10)
		}
	}
	return &text
}

func normalizeOneofs(oneofs []*oneof) []*oneof {
	out := make([]*oneof, len(oneofs))
	for i, o := range oneofs {
		out[i] = &oneof{
			name:    o.name,
			options: normalizeOptions(o.options),
			fields:  normalizeFields(o.fields),
			groups:  normalizeGroups(o.groups),
		}
	}
	slices.SortStableFunc(out, func(a, b *oneof) int { return cmp.Compare(a.firstNumber(), b.firstNumber()) })
	return out
}

func (o *oneof) firstNumber() int32 {
	if len(o.fields) == 0 {
		return 0
	}
	return o.fields[0].number
}

func normalizeGroups(groups []*group) []*group {
	out := make([]*group, len(groups))
	for i, g := range groups {
		out[i] = &group{label: g.label, name: g.name, number: g.number, fields: normalizeFields(g.fields)}
	}
	slices.SortStableFunc(out, func(a, b *group) int { return cmp.Compare(a.number, b.number) })
	return out
}

func normalizeEnums(enums []*enum) []*enum {
	out := make([]*enum, len(enums))
	for i, e := range enums {
		n := &enum{name: e.name, reserved: normalizeNumbers(e.reserved), options: normalizeOptions(e.options)}
		for _, value := range e.values {
			n.values = append(n.values, enumValue{value.name, value.number, normalizeOptions(value.options)})
		}
		slices.SortStableFunc(n.values, func(a, b enumValue) int {
			return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.name, b.name))
		})
		out[i] = n
	}
	return out
}

// normalizeExtends also joins the extensions of the same message.
func normalizeExtends(extends []*extend) (out []*extend) {
	byMessage := map[*scope]*extend{}
	for _, e := range extends {
		n := byMessage[e.message.definition]
		if n == nil {
			n = &extend{message: e.message.normalize()}
			byMessage[e.message.definition] = n
			out = append(out, n)
		}
		n.fields = append(n.fields, e.fields...)
	}
	for _, e := range out {
		e.fields = normalizeFields(e.fields)
	}
	return out
}

func normalizeServices(services []*service) []*service {
	out := make([]*service, len(services))
	for i, s := range services {
		n := &service{name: s.name, options: normalizeOptions(s.options)}
		for _, m := range s.methods {
			method := *m
			method.request = m.request.normalize()
			method.response = m.response.normalize()
			method.options = normalizeOptions(m.options)
			n.methods = append(n.methods, &method)
		}
		out[i] = n
	}
	return out
}
