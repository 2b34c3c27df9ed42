package protobuf

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/text/java"
	"weir/schema"
)

// The extensions with the tags of messages and fields, and the field of their values that has the
// tags.
const (
	messageMeta = "confluent.message_meta"
	fieldMeta   = "confluent.field_meta"
	tagsKey     = "tags"
)

// ListTags implements schema.Schema. The path of a field begins with its message, without the
// package.
func (s *Schema) ListTags() []schema.Tags {
	var all []schema.Tags
	visitParts(s.file, func(p schema.Part, options *[]option) {
		if names := listTags(*options, metaOf(p.Kind)); len(names) > 0 {
			all = append(all, schema.Tags{Part: p, Names: names})
		}
	})
	return all
}

// ChangeTags implements schema.Schema.
func (s *Schema) ChangeTags(changes []schema.TagChange) (string, error) {
	f, err := parseFile(s.text)
	if err != nil {
		return "", err
	}
	wanted := make(map[schema.Part]*[]option, len(changes))
	for i := range changes {
		wanted[cleanPart(changes[i].Part)] = nil
	}
	visitParts(f, func(p schema.Part, options *[]option) {
		if found, isWanted := wanted[p]; isWanted && found == nil {
			wanted[p] = options
		}
	})
	for i := range changes {
		c := &changes[i]
		options := wanted[cleanPart(c.Part)]
		if options == nil {
			what := "Message"
			if c.Part.Kind == schema.FieldPart {
				what = "Field"
			}
			name := c.Part.Path[strings.LastIndexByte(c.Part.Path, '.')+1:]
			return "", fmt.Errorf("No matching %s with name '%s' found in the schema", what, name)
		}
		*options = changeTags(*options, c)
	}
	return printFile(f, storedForm), nil
}

// cleanPart returns a part without the dot with which its path may begin.
func cleanPart(p schema.Part) schema.Part {
	p.Path = strings.TrimPrefix(p.Path, ".")
	return p
}

func metaOf(kind schema.PartKind) string {
	if kind == schema.FieldPart {
		return fieldMeta
	}
	return messageMeta
}

// visitParts calls a function for the options of each message and each field.
func visitParts(f *file, visit func(schema.Part, *[]option)) {
	visitMessages(f.messages, "", visit)
}

func visitMessages(messages []*message, scope string, visit func(schema.Part, *[]option)) {
	for _, m := range messages {
		path := scope + m.name
		if len(path) > schema.MaxPath {
			continue
		}
		visit(schema.Part{Path: path, Kind: schema.RecordPart}, &m.options)
		for _, o := range m.oneofs {
			visitFields(o.fields, path, visit)
		}
		visitFields(m.fields, path, visit)
		visitMessages(m.messages, path+".", visit)
	}
}

func visitFields(fields []*field, path string, visit func(schema.Part, *[]option)) {
	for _, f := range fields {
		visit(schema.Part{Path: path + "." + f.name, Kind: schema.FieldPart}, &f.options)
	}
}

// listTags returns the tags in the options of a message or a field.
func listTags(options []option, meta string) []string {
	var names []string
	for i := range options {
		o := aggregate(options[i])
		if !o.isExtension || o.name != meta {
			continue
		}
		for _, e := range o.value.entries {
			if e.key == tagsKey {
				for _, v := range listValues(e.value) {
					names = append(names, v.text)
				}
			}
		}
	}
	return names
}

// aggregate returns an option that sets parts of a message as one that sets the message.
func aggregate(o option) option {
	o.name = strings.TrimPrefix(o.name, ".")
	for _, p := range slices.Backward(o.path) {
		o.value = value{kind: messageValue, entries: []entry{{p.name, o.value}}}
	}
	o.path = nil
	return o
}

// changeTags returns the options of a message or a field with other tags. There is one option for
// each name then, in the order in which Confluent's registry writes them.
func changeTags(options []option, c *schema.TagChange) []option {
	meta := metaOf(c.Part.Kind)
	byName := map[string]option{}
	var names []string
	for i := range options {
		o := aggregate(options[i])
		if old, isThere := byName[o.name]; isThere {
			o = joinOptions(old, o)
		}
		byName[o.name] = o
		names = append(names, o.name)
	}
	tags := value{kind: listValue}
	for _, name := range c.Apply(listTags(options, meta)) {
		tags.list = append(tags.list, value{kind: stringValue, text: name})
	}
	o := option{name: meta, isExtension: true, value: value{kind: messageValue}}
	if old, isThere := byName[meta]; isThere {
		o.value.entries = slices.Clone(old.value.entries)
	}
	at := slices.IndexFunc(o.value.entries, func(e entry) bool { return e.key == tagsKey })
	switch {
	case len(tags.list) == 0 && at >= 0:
		o.value.entries = slices.Delete(o.value.entries, at, at+1)
	case len(tags.list) == 0:
	case at >= 0:
		o.value.entries[at].value = tags
	default:
		o.value.entries = append(o.value.entries, entry{tagsKey, tags})
	}
	byName[meta] = o
	var changed []option
	for _, name := range joinKeys(names, []string{meta}, java.HashCode) {
		if o := byName[name]; name != meta || len(o.value.entries) > 0 {
			changed = append(changed, o)
		}
	}
	return changed
}

// joinOptions returns an option with the values of two options of the same name. If they are no
// messages, the second one is valid.
func joinOptions(first, second option) option {
	if first.value.kind != messageValue || second.value.kind != messageValue {
		return second
	}
	joined := &joinedMessage{
		positions: map[string]int{}, isSeen: map[string]bool{}, inner: map[string]*joinedMessage{},
	}
	joined.add(first.value)
	joined.add(second.value)
	second.value.entries = joined.entries
	return second
}
