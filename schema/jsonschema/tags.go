package jsonschema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/schema"
)

// tagsWord is the keyword with the tags of an object or a property.
const tagsWord = "confluent:tags"

// ListTags implements schema.Schema. The path of a part names what is around it: the property id of
// the schema itself is object.id, and that of the first schema in oneOf is oneof.0.object.id.
func (s *Schema) ListTags() []schema.Tags {
	var all []schema.Tags
	visitParts(&s.value, func(p taggable) {
		if names := p.listTags(); len(names) > 0 && !p.isRepeated {
			all = append(all, schema.Tags{Part: p.Part, Names: names})
		}
	})
	return all
}

// ChangeTags implements schema.Schema.
func (s *Schema) ChangeTags(changes []schema.TagChange) (string, error) {
	v, err := readJSON(s.text)
	if err != nil {
		return "", err
	}
	wanted := make(map[schema.Part]*taggable, len(changes))
	for i := range changes {
		wanted[changes[i].Part] = nil
	}
	visitParts(&v, func(p taggable) {
		if found, isWanted := wanted[p.Part]; isWanted && found == nil {
			wanted[p.Part] = &p
		}
	})
	for i := range changes {
		c := &changes[i]
		p := wanted[c.Part]
		if p == nil || p.value.kind != objectValue {
			return "", fmt.Errorf("No matching path '%s' found in the schema", c.Part.Path)
		}
		names := c.Apply(p.listTags())
		if len(names) == 0 {
			p.value.remove(tagsWord)
			continue
		}
		tags := value{kind: listValue}
		for _, name := range names {
			tags.items = append(tags.items, value{kind: textValue, text: name})
		}
		p.value.set(tagsWord, tags)
	}
	return v.String(), nil
}

// taggable is an object or a property that can have tags.
type taggable struct {
	schema.Part
	*value
	isRepeated bool // whether the value is also the part of a property
}

func (p *taggable) listTags() []string {
	tags := p.value.member(tagsWord)
	if tags == nil || tags.kind != listValue {
		return nil
	}
	names := make([]string, len(tags.items))
	for i := range tags.items {
		names[i] = tags.items[i].text
	}
	return names
}

// remove removes a member of an object.
func (v *value) remove(name string) {
	kept := value{kind: v.kind}
	for i, other := range v.names {
		if other != name {
			kept.set(other, v.items[i])
		}
	}
	*v = kept
}

// visitParts calls a function for each part of a schema that can have tags.
func visitParts(v *value, visit func(taggable)) {
	visitor := partVisitor(visit)
	visitor.visit(v, "", false)
}

type partVisitor func(taggable)

// visit visits the parts of a schema. scope is the beginning of their paths.
func (call partVisitor) visit(v *value, scope string, isProperty bool) {
	if v == nil || v.kind != objectValue || len(scope) > schema.MaxPath {
		return
	}
	for _, word := range combinationWords {
		for i, other := range sortParts(v.member(word)) {
			call.visit(other, scope+strings.ToLower(word)+"."+strconv.Itoa(i)+".", false)
		}
	}
	call.visit(v.member("items"), scope+"array.", false)
	call.visit(v.member("not"), scope+"not.", false)
	for _, word := range []string{"if", "then", "else"} {
		call.visit(v.member(word), scope+"conditional."+word+".", false)
	}
	if types := v.member("type"); types != nil && types.kind == listValue {
		names := slices.SortedFunc(slices.Values(texts(types)), schema.CompareText)
		if at := slices.Index(names, "object"); at >= 0 {
			scope += "anyof." + strconv.Itoa(at) + "."
		}
	}
	if classify(v) == "object" || v.member("properties") != nil || v.member("definitions") != nil ||
		v.member("$defs") != nil {
		call.visitObject(v, scope+"object", isProperty)
	}
}

func (call partVisitor) visitObject(v *value, path string, isProperty bool) {
	call(taggable{schema.Part{Path: path, Kind: schema.RecordPart}, v, isProperty})
	if properties := v.member("properties"); properties != nil {
		for i, name := range properties.names {
			inner := path + "." + name
			call(taggable{Part: schema.Part{Path: inner, Kind: schema.FieldPart}, value: &properties.items[i]})
			call.visit(&properties.items[i], inner+".", true)
		}
	}
	for _, word := range []string{"definitions", "$defs"} {
		if definitions := v.member(word); definitions != nil {
			for i, name := range definitions.names {
				call.visit(&definitions.items[i], path+"."+word+"."+name+".", false)
			}
		}
	}
}

func texts(v *value) []string {
	out := make([]string, len(v.items))
	for i := range v.items {
		out[i] = v.items[i].text
	}
	return out
}

var combinationWords = []string{"allOf", "anyOf", "oneOf"}

// sortParts returns the schemas of a combination in the order in which Confluent's registry counts
// them.
func sortParts(combination *value) []*value {
	if combination == nil || combination.kind != listValue {
		return nil
	}
	parts := make([]*value, len(combination.items))
	keys := make(map[*value][]string, len(parts))
	for i := range combination.items {
		parts[i] = &combination.items[i]
		keys[parts[i]] = sortKey(parts[i])
	}
	slices.SortStableFunc(parts, func(a, b *value) int {
		return slices.CompareFunc(keys[a], keys[b], schema.CompareText)
	})
	return parts
}

// sortKey returns what decides the position of a schema in a combination. A missing text comes
// before all others.
func sortKey(v *value) []string {
	kind := classify(v)
	key := []string{kind}
	for _, word := range []string{"title", "description", "default"} {
		text := ""
		if member := v.member(word); member != nil {
			text = "=" + member.text
		}
		key = append(key, text)
	}
	switch kind {
	case "const":
		key = append(key, v.member("const").String())
	case "object":
		if properties := v.member("properties"); properties != nil {
			key = append(key, countedNames(properties.names)...)
		}
		if required := v.member("required"); required != nil {
			key = append(key, countedNames(texts(required))...)
		}
	case "enum":
		key = append(key, countedNames(texts(v.member("enum")))...)
	}
	return key
}

// countedNames returns names in their order after their number.
func countedNames(names []string) []string {
	return append([]string{fmt.Sprintf("%09d", len(names))},
		slices.SortedFunc(slices.Values(names), schema.CompareText)...)
}

// classify returns the kind of a schema. The names of the kinds have the same order as those of
// Confluent's registry.
func classify(v *value) string {
	if v.kind != objectValue {
		return v.kind.describe() // true or false
	}
	for _, word := range combinationWords {
		if v.member(word) != nil {
			return "combined"
		}
	}
	if types := v.member("type"); types != nil {
		switch {
		case types.kind == listValue:
			return "combined"
		case types.text == "integer":
			return "number"
		}
		return types.text
	}
	for _, known := range [][2]string{
		{"$ref", "reference"}, {"enum", "enum"}, {"const", "const"}, {"not", "not"}, {"if", "conditional"},
		{"properties", "object"}, {"items", "array"},
	} {
		if v.member(known[0]) != nil {
			return known[1]
		}
	}
	return "empty"
}
