package serde

import (
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/state"
)

// fieldNames are patterns for the names of fields, with the wildcards * and ?. They ignore the type that
// has a field, because each format and client qualifies names differently. So they can match too much,
// but never too little.
type fieldNames []string

var allFields = fieldNames{"*"}

func lastName(qualified string) string { return qualified[strings.LastIndexByte(qualified, '.')+1:] }

func (f fieldNames) has(name string) bool {
	name = lastName(name)
	return slices.ContainsFunc(f, func(pattern string) bool {
		matches, err := path.Match(pattern, strings.ReplaceAll(name, "/", "_")) // a wildcard skips no slash
		return matches || err != nil || pattern == name
	})
}

// eachValue reads a JSON value, and visits its scalars that are inside one of the fields. If isInside
// is set, the value itself is inside field.
func (f fieldNames) eachValue(d *json.Decoder, field string, isInside bool, visit func(string, json.Token)) error {
	first, err := d.Token()
	if _, isNested := first.(json.Delim); err != nil || !isNested {
		if err == nil && isInside {
			visit(field, first)
		}
		return err
	}
	for d.More() {
		inner, isInner := field, isInside
		if first == json.Delim('{') {
			name, err := d.Token()
			if err != nil {
				return err
			}
			if !isInside {
				inner, _ = name.(string)
				isInner = f.has(inner)
			}
		}
		if err := f.eachValue(d, inner, isInner, visit); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// findTagged returns the fields that have one of tags, in a schema, in its imports or in its metadata. If it
// cannot tell, it returns all.
func findTagged(kind schema.Type, text string, imports []schema.Import, metadata *state.Metadata, tags []string) (f fieldNames) {
	add := func(qualified string, own ...string) {
		if !slices.ContainsFunc(own, func(tag string) bool { return slices.Contains(tags, tag) }) {
			return
		}
		name := lastName(qualified)
		if at := strings.LastIndex(name, "**"); at >= 0 { // it also matches dots
			name = name[at+1:]
		}
		f = append(f, name)
	}
	if metadata != nil {
		for pattern, own := range metadata.Tags {
			add(pattern, own...)
		}
	}
	w := jsonTags{kind: kind, visit: add, followed: map[[2]string]bool{}}
	for i, file := range append(slices.Clip(imports), schema.Import{Text: text}) {
		if kind != schema.Protobuf {
			var root any
			if json.Unmarshal([]byte(file.Text), &root) != nil {
				return allFields
			}
			w.roots = append(w.roots, root)
			continue
		}
		parsed, err := protobuf.Format{}.Parse(file.Text, imports[:i])
		if err != nil {
			return allFields
		}
		for _, found := range parsed.ListTags() {
			if found.Part.Kind == schema.FieldPart {
				add(found.Part.Path, found.Names...)
			}
		}
	}
	if w.walk(w.roots, "*"); w.isUnresolved {
		w.walk(w.roots, "*") // with all definitions
	}
	if kind == schema.Protobuf && len(f) > 0 {
		return withJSONNames(f, text, imports)
	}
	return f
}

// jsonTags finds the tags in the files of an Avro schema or a JSON Schema.
type jsonTags struct {
	kind         schema.Type
	roots        []any
	visit        func(field string, tags ...string)
	followed     map[[2]string]bool // by reference and field
	isUnresolved bool               // a reference is no JSON Pointer, so any field can have any definition
}

// walk visits the tags in a part of a schema, which describes field. Serializers ignore the tags of a
// whole record.
func (w *jsonTags) walk(part any, field string) {
	items, _ := part.([]any)
	for _, item := range items {
		w.walk(item, field)
	}
	members, _ := part.(map[string]any)
	isRecord := members["fields"] != nil || field == "*" && members["properties"] != nil
	if name, ok := members["name"].(string); ok && w.kind == schema.Avro {
		field = name
	}
	for keyword, value := range members {
		switch properties, _ := value.(map[string]any); {
		case keyword == "confluent:tags" && !isRecord:
			tags, _ := value.([]any)
			for _, tag := range tags {
				name, _ := tag.(string)
				w.visit(field, name)
			}
		case keyword == "properties":
			for name, property := range properties {
				w.walk(property, name)
			}
		case keyword == "$ref" || keyword == "$dynamicRef" || keyword == "$recursiveRef":
			ref, _ := value.(string)
			w.follow(ref, field)
		case keyword == "definitions" || keyword == "$defs":
			for _, definition := range properties {
				if w.isUnresolved {
					w.walk(definition, "*")
				}
			}
		default:
			w.walk(value, field)
		}
	}
}

// follow walks the target of a reference. It tries the pointer in every file, which can only match too much.
func (w *jsonTags) follow(ref, field string) {
	if w.followed[[2]string{ref, field}] {
		return
	}
	w.followed[[2]string{ref, field}] = true
	_, pointer, _ := strings.Cut(ref, "#")
	isFound := false
	for _, part := range w.roots {
		for _, name := range strings.Split(pointer, "/")[1:] {
			items, _ := part.([]any)
			members, _ := part.(map[string]any)
			part = members[name]
			if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(items) {
				part = items[i]
			}
		}
		if part != nil && (ref == "#" || strings.HasPrefix(pointer, "/")) {
			isFound = true
			w.walk(part, field)
		}
	}
	w.isUnresolved = w.isUnresolved || !isFound
}

// withJSONNames adds the names that Protobuf's JSON mapping has for fields.
func withJSONNames(f fieldNames, text string, imports []schema.Import) fieldNames {
	types, err := linkFiles(text, imports)
	if err != nil {
		return allFields
	}
	all := slices.Clone(f)
	for _, d := range types.names {
		m, _ := d.(protoreflect.MessageDescriptor)
		for i := 0; m != nil && i < m.Fields().Len(); i++ {
			if field := m.Fields().Get(i); f.has(string(field.Name())) {
				all = append(all, lastName(field.JSONName()))
			}
		}
	}
	return all
}
