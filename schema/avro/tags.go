package avro

import (
	"slices"
	"strings"

	"weir/schema"
)

// tagsProperty is the property with the tags of a record or a field.
const tagsProperty = "confluent:tags"

// ListTags implements schema.Schema. The path of a record is its full name.
func (s *Schema) ListTags() []schema.Tags {
	l := &tagLister{seen: map[*Type]bool{}}
	l.addType(s.Type)
	return l.found
}

type tagLister struct {
	seen  map[*Type]bool
	found []schema.Tags
}

func (l *tagLister) addType(t *Type) {
	if t.Definition == nil {
		for _, item := range t.Items {
			l.addType(item)
		}
		return
	}
	if l.seen[t] {
		return
	}
	l.seen[t] = true
	l.addPart(t.Name, "", t.Properties)
	for i := range t.Fields {
		l.addPart(t.Name, t.Fields[i].Name, t.Fields[i].properties)
		l.addType(t.Fields[i].Type)
	}
}

// addPart adds the tags of a record, or of one of its fields.
func (l *tagLister) addPart(record Name, field string, properties []Property) {
	at := slices.IndexFunc(properties, func(p Property) bool { return p.Name == tagsProperty })
	if at < 0 || len(record.Namespace)+len(record.Short)+len(field) > schema.MaxPath {
		return
	}
	names := properties[at].listTexts()
	if len(names) == 0 {
		return
	}
	part := schema.Part{Path: record.String(), Kind: schema.RecordPart}
	if field != "" {
		part = schema.Part{Path: part.Path + "." + field, Kind: schema.FieldPart}
	}
	l.found = append(l.found, schema.Tags{Part: part, Names: names})
}

// listTexts returns the different elements of a list as strings.
func (v *Value) listTexts() []string {
	if v == nil || v.kind != list {
		return nil
	}
	texts := make([]string, len(v.items))
	for i := range v.items {
		texts[i] = v.items[i].text
	}
	return removeDuplicates(texts)
}

// ChangeTags implements schema.Schema. In the path of a change, the namespace may be missing.
func (s *Schema) ChangeTags(changes []schema.TagChange) (string, error) {
	r := &jsonReader{text: s.text, document: "schema"}
	v, err := r.readValue()
	if err != nil {
		return "", err
	}
	records := definitions{}
	records.add(&v, "")
	for i := range changes {
		c := &changes[i]
		part := records.find(c.Part)
		if part == nil {
			return "", refuse("No matching path '%s' found in the schema", c.Part.Path)
		}
		names := c.Apply(part.member(tagsProperty).listTexts())
		if len(names) == 0 {
			part.remove(tagsProperty)
			continue
		}
		tags := Value{kind: list}
		for _, name := range names {
			tags.items = append(tags.items, Value{kind: text, text: name})
		}
		part.set(tagsProperty, tags)
	}
	return v.String(), nil
}

// definitions has the records in the text of a schema, by their full name. A record is also there
// without its namespace, unless another record has that name.
type definitions map[Name]*definition

type definition struct {
	*Value
	fields map[string]*Value // nil until a field is looked for
}

// add adds the records in the text of a type.
func (d definitions) add(v *Value, namespace string) {
	if v == nil {
		return
	}
	if v.kind == list {
		for i := range v.items {
			d.add(&v.items[i], namespace)
		}
		return
	}
	kind, isName := v.member("type").Text()
	if !isName || kind != string(Record) && kind != "error" {
		for _, name := range []string{"type", "items", "values"} {
			d.add(v.member(name), namespace)
		}
		return
	}
	if own, ok := v.member("namespace").Text(); ok {
		namespace = own
	}
	short, _ := v.member("name").Text()
	name, _ := parseName(short, namespace) // the schema was parsed before
	record := &definition{Value: v}
	d[name] = record
	if bare := (Name{Short: name.Short}); d[bare] == nil {
		d[bare] = record
	}
	fields := v.member("fields")
	for i := range fields.items {
		d.add(fields.items[i].member("type"), name.Namespace)
	}
}

// find returns the text of a record or a field, or nil.
func (d definitions) find(p schema.Part) *Value {
	path := p.Path
	field := ""
	if p.Kind == schema.FieldPart {
		dot := max(strings.LastIndexByte(path, '.'), 0)
		field = path[dot:]
		path = path[:dot]
	}
	name, _ := parseName(path, "")
	record := d[name]
	if record == nil || field == "" {
		if record == nil {
			return nil
		}
		return record.Value
	}
	if record.fields == nil {
		record.fields = map[string]*Value{}
		fields := record.member("fields")
		for i := range fields.items {
			name, _ := fields.items[i].member("name").Text()
			record.fields["."+name] = &fields.items[i]
		}
	}
	return record.fields[field]
}

// remove removes a member of an object.
func (v *Value) remove(name string) {
	kept := Value{kind: v.kind}
	for i, other := range v.names {
		if other != name {
			kept.set(other, v.items[i])
		}
	}
	*v = kept
}
