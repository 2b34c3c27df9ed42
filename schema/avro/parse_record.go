package avro

import (
	"errors"
	"strconv"
	"strings"
)

func (p *parser) parseRecord(v *Value, t *Type) error {
	if err := p.addType(t); err != nil {
		return err
	}
	fields := v.member("fields")
	if fields == nil || fields.kind != list {
		return refuse("Record has no fields: %s", v)
	}
	parsed := make([]Field, len(fields.items))
	for i := range fields.items {
		if err := p.parseField(&fields.items[i], &parsed[i]); err != nil {
			return err
		}
	}
	positions := make(map[string]int, len(parsed))
	for i := range parsed {
		f := &parsed[i]
		if earlier, ok := positions[f.Name]; ok {
			return refuse("Duplicate field %s in record %s: %s and %s.",
				f.Name, t.Name, f.describe(i), parsed[earlier].describe(earlier))
		}
		positions[f.Name] = i
	}
	t.Fields = parsed
	return nil
}

// describe returns how Avro's library for Java prints a field. Positions begin at 0.
func (f *Field) describe(position int) string {
	return f.Name + " type:" + f.Type.Kind.upper() + " pos:" + strconv.Itoa(position)
}

// upper returns the kind as explanations write it.
func (k Kind) upper() string { return strings.ToUpper(string(k)) }

func (p *parser) parseField(v *Value, f *Field) (err error) {
	name, ok := v.member("name").Text()
	if !ok {
		return refuse("No field name: %s", v)
	}
	f.Name = name
	f.doc = optionalText(v, "doc")
	if f.Type, err = p.parseFieldType(v, name); err != nil {
		return err
	}
	if f.order, err = parseOrder(v, name); err != nil {
		return err
	}
	if f.value, err = parseDefault(v, f.Type.Kind); err != nil {
		return err
	}
	if err := checkName(name); err != nil {
		return err
	}
	f.properties = otherMembers(v, isFieldAttribute)
	f.aliases, err = parseAliases(v)
	return err
}

func (p *parser) parseFieldType(v *Value, field string) (*Type, error) {
	t := v.member("type")
	if t == nil {
		return nil, refuse("No field type: %s", v)
	}
	name, ok := t.Text()
	if !ok {
		return p.parseType(t)
	}
	found, err := p.findType(name)
	if err == nil && found == nil {
		return nil, p.missing(name, "%s is not a defined name. The type of the \"%s\" field must be a defined name "+
			"or a {\"type\": ...} expression.", t, field)
	}
	return found, err
}

// parseOrder returns how records are sorted by a field, or "" for the usual ascending order.
func parseOrder(v *Value, field string) (string, error) {
	order := v.member("order")
	if order == nil {
		return "", nil
	}
	name, _ := order.Text()
	switch name = strings.ToLower(name); name {
	case "ascending":
		return "", nil
	case "descending", "ignore":
		return name, nil
	}
	return "", refuse("The order of the field %s is %s. It must be ascending, descending or ignore.", field, order)
}

// parseDefault returns the default of a field, or nil. It need not fit the type of the field.
func parseDefault(v *Value, kind Kind) (*Value, error) {
	given := v.member("default")
	if given == nil {
		return nil, nil
	}
	value := *given // a copy, because a pointer into v would keep all of v in memory
	if number, ok := value.Text(); ok && (kind == Float || kind == Double) {
		f, err := parseJavaFloat(number)
		if err != nil {
			return nil, err
		}
		value = newFloat(f, 64)
	}
	return &value, nil
}

// parseJavaFloat reads a number with the syntax of Java: spaces around it and one of the letters d
// and f at its end have no meaning.
func parseJavaFloat(s string) (float64, error) {
	number := strings.TrimFunc(s, func(c rune) bool { return c <= ' ' })
	if number == "" {
		return 0, refuse("empty String")
	}
	if word := strings.TrimLeft(number, "+-"); word != "NaN" && word != "Infinity" {
		if strings.ContainsAny(number, "_iInN") {
			return 0, refuse("For input string: %q", s) // Go allows underscores and other words
		}
		if isHex := strings.ContainsAny(number, "xX"); !isHex || strings.ContainsAny(number, "pP") {
			number = number[:len(number)-1] + strings.Trim(number[len(number)-1:], "dDfF")
		}
	}
	f, err := strconv.ParseFloat(number, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, refuse("For input string: %q", s)
	}
	return f, nil
}
