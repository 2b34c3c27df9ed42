package file

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/proxy/filter"
)

// Problem is a mistake in a file. Line is 0 if it concerns the whole file.
type Problem struct {
	Line int
	Text string
}

func (p Problem) Error() string {
	if p.Line == 0 {
		return p.Text
	}
	return fmt.Sprintf("line %d: %s", p.Line, p.Text)
}

// in describes the problem as one of the file name.
func (p Problem) in(name string) string {
	if p.Line == 0 {
		return name + ": " + p.Text
	}
	return fmt.Sprintf("%s:%d: %s", name, p.Line, p.Text)
}

// decoder collects problems while a file is decoded.
type decoder struct {
	problems []Problem
	warnings []Problem // see addWarning
	cautions []Problem // see addCaution
	hints    []Problem // see File.hints
	// Of the cluster that is being decoded: its possible clients, the members of its groups by name,
	// and the users and topics that the rules of its filters name.
	clients    possibleClients
	groups     map[string]groupMembers
	ruleUsers  []namedUser
	topicRules []topicRule
}

func (d *decoder) addProblem(line int, format string, args ...any) {
	d.problems = append(d.problems, Problem{line, fmt.Sprintf(format, args...)})
}

func (d *decoder) addHint(line int, format string, args ...any) {
	d.hints = append(d.hints, Problem{line, fmt.Sprintf(format, args...)})
}

// filterEntry is an element of the list of filters: a filter name with its settings. The settings
// are decoded once the filter is known.
type filterEntry struct {
	line     int
	name     string
	settings *yaml.Node
}

// decode decodes a node without aliases into a value, in the same way as the yaml package. In
// addition it reports unknown and duplicate keys with their lines.
func (d *decoder) decode(n *yaml.Node, to reflect.Value) {
	switch {
	case to.Type() == reflect.TypeFor[filterEntry]():
		d.decodeFilter(n, to.Addr().Interface().(*filterEntry))
	case to.Type() == reflect.TypeFor[filter.Users]():
		// decodeRuleUsers does that, because the meaning depends on the other keys of the rule.
	case to.Type() == reflect.TypeFor[upstreamSwitch]():
		d.decodeUpstreamSwitch(n, to.Addr().Interface().(*upstreamSwitch))
	case to.Kind() == reflect.Pointer:
		if n.Tag != "!!null" {
			to.Set(reflect.New(to.Type().Elem()))
			d.decode(n, to.Elem())
		} else {
			d.addCaution(n.Line, "this key has no value, so it has no effect: indent its keys below it, or remove it")
		}
	case to.Kind() == reflect.Struct:
		d.decodeStruct(n, to)
	case to.Kind() == reflect.Slice:
		if n.Kind != yaml.SequenceNode {
			d.addProblem(n.Line, "want a list here, with a dash before each element")
			return
		}
		for _, e := range n.Content {
			v := reflect.New(to.Type().Elem()).Elem()
			if e.Tag == "!!null" && v.Kind() == reflect.Struct {
				d.addCaution(e.Line, "this element is empty, so all its keys have their defaults: complete it, or remove it")
			}
			d.decode(e, v)
			to.Set(reflect.Append(to, v))
		}
	case n.Tag == "!!null" && n.Value == "null":
		d.addProblem(n.Line, "want a single value here: for the word null, write 'null' in quotes")
	case n.Kind != yaml.ScalarNode || n.Tag == "!!null":
		d.addProblem(n.Line, "want a single value here")
	default:
		plain := *n
		if to.Kind() != reflect.String { // "100" in quotes is a number too: templates write it so
			plain.Style = 0
			plain.Tag = ""
		}
		if err := plain.Decode(to.Addr().Interface()); err != nil {
			d.addProblem(n.Line, "invalid value %q: want %s", n.Value, describeValues(to))
		} else if to.Kind() != reflect.String && isInexact(&plain, to) {
			d.addCaution(n.Line, "the value %q counts as %v: want %s", n.Value, to, describeValues(to))
		}
	}
}

// isInexact reports whether the yaml package has accepted a value that v cannot hold: it ignores null, and
// truncates fractions.
func isInexact(n *yaml.Node, v reflect.Value) bool {
	var number float64
	if n.ShortTag() == "!!float" && n.Decode(&number) == nil {
		return math.IsNaN(number) || !v.CanFloat() && number != math.Trunc(number)
	}
	return n.ShortTag() == "!!null"
}

func (d *decoder) decodeStruct(n *yaml.Node, to reflect.Value) {
	if n.Tag == "!!null" {
		return
	}
	known := yamlKeys(to.Type())
	if n.Kind != yaml.MappingNode {
		d.addProblem(n.Line, "want a mapping here, with the keys %s", strings.Join(known, ", "))
		return
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		field := slices.Index(known, key.Value)
		switch {
		case field < 0:
			d.addProblem(key.Line, "unknown key %q: want one of %s", key.Value, strings.Join(known, ", "))
		case seen[key.Value] > 0:
			d.addProblem(key.Line, "duplicate key %q: it is already set on line %d", key.Value, seen[key.Value])
		default:
			info := yamlFields(to.Type())[field]
			d.checkSecret(info, key, value)
			if info.Tag.Get("security") == "true" && value.Tag == "!!null" {
				d.addProblem(key.Line, "%s has no value, so it would have no effect: indent its keys (%s) below it, "+
					"or remove it", key.Value, strings.Join(yamlKeys(info.Type.Elem()), ", "))
			}
			d.decode(value, to.FieldByIndex(info.Index))
		}
		seen[key.Value] = key.Line
	}
	d.decodeRuleUsers(n, to)
}

// decodeUpstreamSwitch decodes a mapping or a boolean. A key without a value means true.
func (d *decoder) decodeUpstreamSwitch(n *yaml.Node, to *upstreamSwitch) {
	*to = upstreamSwitch{isSet: true, keys: &upstreamTLS{}}
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
		d.decodeStruct(n, reflect.ValueOf(to.keys).Elem())
		return
	}
	var isOn bool
	plain := yaml.Node{Kind: yaml.ScalarNode, Value: n.Value} // templates put booleans in quotes
	if n.Value == "" || plain.Decode(&isOn) != nil {
		d.addProblem(n.Line, "invalid value %q: want true, false, or a mapping with the keys %s", n.Value,
			strings.Join(yamlKeys(reflect.TypeFor[upstreamTLS]()), ", "))
	} else if !isOn {
		to.keys = nil
	}
}

// yamlFields returns the fields of a struct that have YAML names, also those of embedded structs.
func yamlFields(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Anonymous || f.Tag.Get("yaml") == "-"
	})
}

// yamlKeys returns the YAML names of a struct's fields, in order.
func yamlKeys(t reflect.Type) []string {
	var all []string
	for _, f := range yamlFields(t) {
		all = append(all, f.Tag.Get("yaml"))
	}
	return all
}

// describeValues describes the values that v can hold.
func describeValues(v reflect.Value) string {
	switch {
	case v.Type().String() == "time.Duration":
		return "a duration such as 50ms or 2s"
	case v.CanInt() || v.CanUint():
		return "an integer"
	case v.CanFloat():
		return "a number"
	case v.Kind() == reflect.Bool:
		return "a boolean, true or false"
	}
	return "a string"
}

// decodeFilter decodes an element of the list of filters: a name, or a name with settings.
func (d *decoder) decodeFilter(n *yaml.Node, to *filterEntry) {
	to.line = n.Line
	switch {
	case n.Kind == yaml.ScalarNode && n.Tag == "!!str":
		to.name = n.Value
	case n.Kind == yaml.MappingNode && len(n.Content) == 2:
		to.name = n.Content[0].Value
		to.settings = n.Content[1]
	case n.Kind == yaml.MappingNode && len(n.Content) > 2 && n.Content[1].Tag == "!!null":
		d.addProblem(n.Content[2].Line, "indent the settings of the filter %s further than its name",
			n.Content[0].Value)
	default:
		d.addProblem(n.Line, "want the name of a filter, or its name and settings as a mapping with one key")
	}
}
