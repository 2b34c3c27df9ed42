package avro

import (
	"strconv"
	"strings"
)

// printDefault writes the default of a field. The normal form writes it as the type of the field
// needs it.
func (p *printer) printDefault(f *Field) {
	switch {
	case p.isSorted && !p.isNormal:
		value := f.value.sorted()
		p.out = value.appendTo(p.out)
		return
	case !p.isNormal:
		p.out = f.value.appendTo(p.out)
		return
	}
	if !p.fitsOwn(f) {
		if p.err == nil {
			q := &printer{known: map[Name]bool{}, unfinished: p.open}
			p.err = refuse("Invalid default for field %s: %s not a %s", f.Name, f.value, q.print(f.Type))
		}
		return
	}
	converted := convert(f.value, f.Type)
	p.out = converted.appendTo(p.out)
}

// fitsOwn reports whether the default of a field fits the type of the field. It looks at each field
// once, because records in each other can repeat a field very often.
func (p *printer) fitsOwn(f *Field) bool {
	if f.value == nil {
		return false
	}
	fits, known := p.defaults[f]
	if !known {
		if p.defaults == nil {
			p.defaults = map[*Field]bool{}
		}
		// A default that contains itself has no end, so the answer is no.
		p.defaults[f] = false
		fits = p.fits(f.value, f.Type)
		p.defaults[f] = fits
	}
	return fits
}

// fits reports whether a default fits a type. The default of a union is one of its first branch.
func (p *printer) fits(v *Value, t *Type) bool {
	switch t.Kind {
	case String, Bytes, Enum, Fixed:
		return v.kind == text
	case Int:
		_, ok := v.Int()
		return ok
	case Long:
		_, err := strconv.ParseInt(v.text, 10, 64)
		return v.kind == integer && err == nil
	case Float, Double:
		return v.kind == integer || v.kind == float
	case Boolean:
		return v.kind == boolean
	case Null:
		return v.kind == null
	case Union:
		return len(t.Items) > 0 && p.fits(v, t.Items[0])
	case Record:
		return v.kind == object && p.fitsRecord(v, t)
	}
	if t.Kind == Array && v.kind != list || t.Kind == Map && v.kind != object {
		return false
	}
	for i := range v.items {
		if !p.fits(&v.items[i], t.Items[0]) {
			return false
		}
	}
	return true
}

// fitsRecord reports whether an object has a value for each field of a record that has no default.
func (p *printer) fitsRecord(v *Value, t *Type) bool {
	for i := range t.Fields {
		f := &t.Fields[i]
		if member := v.member(f.Name); member != nil && !p.fits(member, f.Type) || member == nil && !p.fitsOwn(f) {
			return false
		}
	}
	return true
}

// convert returns a default that fits its type in the form of the type: numbers with or without a
// fraction, bytes as characters below 256, and the members of objects sorted by name.
func convert(v *Value, t *Type) Value {
	switch t.Kind {
	case Union:
		return convert(v, t.Items[0])
	case Float, Double:
		bits := 64
		if t.Kind == Float {
			bits = 32
		}
		f, _ := parseJavaFloat(v.text)
		return newFloat(f, bits)
	case Bytes, Fixed:
		return Value{kind: text, text: strings.Map(toByte, v.text)}
	case Array:
		out := Value{kind: list, items: make([]Value, len(v.items))}
		for i := range v.items {
			out.items[i] = convert(&v.items[i], t.Items[0])
		}
		return out
	case Map:
		out := v.sortMembers()
		for i := range out.items {
			out.items[i] = convert(&out.items[i], t.Items[0])
		}
		return out
	case Record:
		out := v.sortMembers()
		for i := range t.Fields {
			f := &t.Fields[i]
			if member := out.member(f.Name); member != nil {
				*member = convert(member, f.Type)
			}
		}
		return out
	}
	return *v
}

// toByte replaces a character that stands for no byte.
func toByte(c rune) rune {
	if c > 0xFF {
		return '?'
	}
	return c
}
