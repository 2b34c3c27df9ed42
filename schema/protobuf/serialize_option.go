package protobuf

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// metaNumber is the number of the extensions in which Confluent's products keep the documentation,
// the tags and the validation rules of a schema. They encrypt fields by their tags.
const metaNumber = 1088

// describeOptions sets the options that all Protobuf libraries know, and Confluent's. Descriptors
// leave out other extensions, as in Confluent's registry. It returns nil if nothing is set.
func describeOptions[T proto.Message](out T, options []option) T {
	m := out.ProtoReflect()
	isSet := false
	for _, o := range normalizeOptions(options) {
		if o.isExtension {
			if o.definition != nil && o.definition.extension.number == metaNumber {
				m.SetUnknown(appendMeta(m.GetUnknown(), o.value))
				isSet = true
			}
			continue
		}
		f := m.Descriptor().Fields().ByName(protoreflect.Name(o.name))
		if f == nil || len(o.path) > 0 {
			continue
		}
		v, ok := readOption(f, o.value.text)
		if !ok {
			continue
		}
		isSet = true
		if f.IsList() {
			m.Mutable(f).List().Append(v)
		} else {
			m.Set(f, v)
		}
	}
	if !isSet {
		var none T
		return none
	}
	return out
}

// readOption returns the value of an option in a descriptor. It returns false for a text that does
// not fit, and for messages.
func readOption(f protoreflect.FieldDescriptor, text string) (protoreflect.Value, bool) {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(text == "true"), text == "true" || text == "false"
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text), true
	case protoreflect.EnumKind:
		v := f.Enum().Values().ByName(protoreflect.Name(text))
		if v == nil {
			return protoreflect.Value{}, false
		}
		return protoreflect.ValueOfEnum(v.Number()), true
	}
	return protoreflect.Value{}, false
}

// The numbers of the fields of confluent.Meta, and of the entries of its map.
const (
	metaDoc    = 1
	metaParams = 2
	metaTags   = 3
	metaRules  = 4
	entryKey   = 1
	entryValue = 2
)

// ruleFields are the fields of confluent.Rule, which are numbered from 1.
var ruleFields = []string{"name", "doc", "expr", "sql"}

// appendMeta appends the bytes of an extension whose value is a confluent.Meta.
func appendMeta(out []byte, v value) []byte {
	var meta []byte
	for _, e := range v.entries {
		for _, item := range listValues(e.value) {
			switch e.key {
			case "doc":
				meta = appendString(meta, metaDoc, item.text)
			case "params":
				meta = appendString(meta, metaParams, string(appendParam(nil, item)))
			case "tags":
				meta = appendString(meta, metaTags, item.text)
			case "rules":
				meta = appendRule(meta, item)
			}
		}
	}
	return appendString(out, metaNumber, string(meta))
}

func appendParam(out []byte, v value) []byte {
	for _, e := range v.entries {
		switch e.key {
		case "key":
			out = appendString(out, entryKey, e.value.text)
		case "value":
			out = appendString(out, entryValue, e.value.text)
		}
	}
	return out
}

// appendRule appends a rule to a confluent.Meta, unless all its fields are empty.
func appendRule(meta []byte, v value) []byte {
	var rule []byte
	for i, name := range ruleFields {
		for _, e := range v.entries {
			if e.key == name && e.value.text != "" {
				rule = appendString(rule, protowire.Number(i+1), e.value.text)
			}
		}
	}
	if rule == nil {
		return meta
	}
	return appendString(meta, metaRules, string(rule))
}

func appendString(out []byte, number protowire.Number, text string) []byte {
	return protowire.AppendString(protowire.AppendTag(out, number, protowire.BytesType), text)
}
