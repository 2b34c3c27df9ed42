package protobuf

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// firstOptions are the options that Confluent's registry writes before the others, in its order.
// The others are in the order of their numbers.
var firstOptions = []protoreflect.Name{"java_package", "java_outer_classname", "java_multiple_files",
	"java_generate_equals_and_hash", "java_string_check_utf8", "ctype", "packed", "jstype"}

// hiddenOptions are the options that Confluent's registry leaves out.
var hiddenOptions = []protoreflect.Name{"lazy", "unverified_lazy", "weak", "deprecated_legacy_json_field_conflicts"}

// readOptions returns the options of a descriptor. metaName is the name of Confluent's extension.
func (r *deserializer) readOptions(d proto.Message, metaName string) (out []option) {
	m := d.ProtoReflect()
	fields := m.Descriptor().Fields()
	order := slices.Clone(firstOptions)
	for i := range fields.Len() {
		if name := fields.Get(i).Name(); !slices.Contains(firstOptions, name) && !slices.Contains(hiddenOptions, name) {
			order = append(order, name)
		}
	}
	for _, name := range order {
		f := fields.ByName(name)
		if f == nil || !m.Has(f) {
			continue
		}
		if f.IsList() {
			list := m.Get(f).List()
			for i := range list.Len() {
				if v, ok := formatOption(f, list.Get(i)); ok {
					out = append(out, option{name: string(name), value: v})
				}
			}
		} else if v, ok := formatOption(f, m.Get(f)); ok {
			out = append(out, option{name: string(name), value: v})
		}
	}
	if meta, ok := r.readMeta(m.GetUnknown()); ok && metaName != "" {
		out = append(out, option{name: "confluent." + metaName, isExtension: true, value: meta})
	}
	return out
}

// formatOption returns a value as the text of a schema writes it. It returns false for messages,
// except for those of scalar values.
func formatOption(f protoreflect.FieldDescriptor, v protoreflect.Value) (value, bool) {
	switch f.Kind() {
	case protoreflect.BoolKind:
		if v.Bool() {
			return value{text: "true"}, true
		}
		return value{text: "false"}, true
	case protoreflect.StringKind:
		return value{kind: stringValue, text: v.String()}, true
	case protoreflect.EnumKind:
		symbol := f.Enum().Values().ByNumber(v.Enum())
		if symbol == nil {
			return value{}, false
		}
		return value{text: string(symbol.Name())}, true
	}
	return value{}, false
}

// readMeta returns the value of Confluent's extension in the unknown fields of options.
func (r *deserializer) readMeta(data []byte) (value, bool) {
	fields := readStrings(data)
	all := fields[metaNumber]
	if len(all) == 0 {
		return value{}, false
	}
	meta := readStrings([]byte(strings.Join(all, ""))) // a compiler may write each part of an option separately
	if r.isLegacy {
		meta = readStrings([]byte(lastString(all)))
		delete(meta, metaRules)
	}
	v := value{kind: messageValue}
	if docs := meta[metaDoc]; len(docs) > 0 {
		v.entries = append(v.entries, entry{"doc", value{kind: stringValue, text: docs[len(docs)-1]}})
	}
	var params, tags []value
	for _, param := range meta[metaParams] {
		p := readStrings([]byte(param))
		params = append(params, value{kind: messageValue, entries: []entry{
			{"key", value{kind: stringValue, text: lastString(p[entryKey])}},
			{"value", value{kind: stringValue, text: lastString(p[entryValue])}},
		}})
	}
	for _, tag := range meta[metaTags] {
		tags = append(tags, value{kind: stringValue, text: tag})
	}
	if len(params) > 0 {
		v.entries = append(v.entries, entry{"params", value{kind: listValue, list: params}})
	}
	if len(tags) > 0 {
		v.entries = append(v.entries, entry{"tags", value{kind: listValue, list: tags}})
	}
	if rules := readRules(meta[metaRules]); len(rules) > 0 {
		v.entries = append(v.entries, entry{"rules", value{kind: listValue, list: rules}})
	}
	return v, true
}

// readRules returns validation rules without their empty fields, and omits empty rules.
func readRules(all []string) (rules []value) {
	for _, data := range all {
		fields := readStrings([]byte(data))
		rule := value{kind: messageValue}
		for i, name := range ruleFields {
			if text := lastString(fields[protowire.Number(i+1)]); text != "" {
				rule.entries = append(rule.entries, entry{name, value{kind: stringValue, text: text}})
			}
		}
		if len(rule.entries) > 0 {
			rules = append(rules, rule)
		}
	}
	return rules
}

func lastString(all []string) string {
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1]
}

// readStrings returns the strings in a message by the numbers of their fields.
func readStrings(data []byte) map[protowire.Number][]string {
	found := map[protowire.Number][]string{}
	for len(data) > 0 {
		number, kind, length := protowire.ConsumeField(data)
		if length < 0 {
			break
		}
		if kind == protowire.BytesType {
			_, _, tagLength := protowire.ConsumeTag(data)
			text, _ := protowire.ConsumeBytes(data[tagLength:])
			found[number] = append(found[number], string(text))
		}
		data = data[length:]
	}
	return found
}
