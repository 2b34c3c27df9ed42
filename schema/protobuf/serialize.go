package protobuf

import (
	"encoding/base64"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"weir/schema"
)

// Describe returns the descriptor of a schema. It has the names of types as the text writes them,
// and no kind for fields with such a type, because only the imports may define it.
func Describe(text string) (*descriptorpb.FileDescriptorProto, error) {
	f, err := parseAny(text)
	if err != nil {
		return nil, err
	}
	return describeFile(f), nil
}

// DescribeFiles returns the descriptors of the known types outside google.protobuf, of the imports
// of a schema, and of the schema itself, which is the last. A file comes after those that it needs.
// Fields have the full names of their types. The dependencies of the files are left out.
func DescribeFiles(text string, imports []schema.Import) ([]*descriptorpb.FileDescriptorProto, error) {
	f, imported, err := parseWithImports(text, imports)
	if err != nil {
		return nil, err
	}
	var out []*descriptorpb.FileDescriptorProto
	for _, known := range KnownTypes() {
		if known.Name != "google.type" && known.Name != "confluent.type" {
			continue // the others are in Protobuf's library, or only describe schemas
		}
		parsed, _, err := parseWithImports(known.Text, nil)
		if err != nil {
			return nil, err
		}
		out = append(out, nameFile(describeFile(parsed), "known/"+known.Name))
	}
	for i, other := range imported {
		out = append(out, nameFile(describeFile(other), "import/"+imports[i].Name))
	}
	return append(out, nameFile(describeFile(f), "schema")), nil
}

// nameFile gives a file a name, because those of linked files must differ. It leaves out the
// options of the file and its extensions: they say nothing of data, and can refer to types that are
// missing.
func nameFile(d *descriptorpb.FileDescriptorProto, name string) *descriptorpb.FileDescriptorProto {
	d.Name = &name
	d.Options = nil
	d.Extension = nil
	d.Service = nil
	return d
}

// serialize returns a schema as a FileDescriptorProto in base64. Consumers in Python ask for this
// form. They need the files of all dependencies, so an import without a reference is left out.
func serialize(f *file, references []string) (string, error) {
	d := describeFile(f)
	isPublic := false
	for _, names := range [][]string{f.imports, f.publicImports} {
		for _, name := range names {
			if slices.Contains(d.Dependency, name) || !isKnownFile(name) && !slices.Contains(references, name) {
				continue
			}
			if isPublic {
				d.PublicDependency = append(d.PublicDependency, int32(len(d.Dependency)))
			}
			d.Dependency = append(d.Dependency, name)
		}
		isPublic = true
	}
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	return base64.StdEncoding.EncodeToString(data), err
}

// describeFile returns the descriptor of a file without its dependencies. The name of the file is
// "default", as in Confluent's registry.
func describeFile(f *file) *descriptorpb.FileDescriptorProto {
	s := serializer{isProto3: f.syntax == "proto3"}
	d := &descriptorpb.FileDescriptorProto{
		Name:        proto.String("default"),
		MessageType: s.describeMessages(f.messages),
		EnumType:    s.describeEnums(f.enums),
		Extension:   s.describeExtends(f.extends),
		Service:     describeServices(f.services),
		Options:     describeOptions(&descriptorpb.FileOptions{}, f.options),
	}
	if f.packageName != "" {
		d.Package = &f.packageName
	}
	if s.isProto3 {
		d.Syntax = &f.syntax
	}
	return d
}

// serializer turns the parts of a file into descriptors.
type serializer struct{ isProto3 bool }

func (s serializer) describeMessages(messages []*message) (out []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		d := &descriptorpb.DescriptorProto{
			Name:       &m.name,
			NestedType: s.describeMessages(m.messages),
			EnumType:   s.describeEnums(m.enums),
			Extension:  s.describeExtends(m.extends),
			Options:    describeOptions(&descriptorpb.MessageOptions{}, m.options),
		}
		for _, oneof := range m.oneofs {
			d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: &oneof.name})
		}
		s.addFields(d, m.fields)
		s.addGroups(d, m.groups)
		for i, oneof := range m.oneofs {
			first := len(d.Field)
			s.addFields(d, oneof.fields)
			s.addGroups(d, oneof.groups)
			for _, f := range d.Field[first:] {
				f.OneofIndex = proto.Int32(int32(i))
			}
		}
		addRanges(d, m)
		out = append(out, d)
	}
	return out
}

func (s serializer) addFields(d *descriptorpb.DescriptorProto, fields []*field) {
	for _, f := range fields {
		member := describeField(f)
		if f.key != "" {
			entry := describeEntry(f)
			d.NestedType = append(d.NestedType, entry)
			member.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
			member.Type = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum()
			member.TypeName = entry.Name
		}
		if s.isProto3 && f.label == "optional" {
			// Descriptors mark such a field with a oneof of its own.
			member.Proto3Optional = proto.Bool(true)
			member.OneofIndex = proto.Int32(int32(len(d.OneofDecl)))
			d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: proto.String("_" + f.name)})
		}
		d.Field = append(d.Field, member)
	}
}

var labels = map[string]descriptorpb.FieldDescriptorProto_Label{
	"":         descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL,
	"optional": descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL,
	"required": descriptorpb.FieldDescriptorProto_LABEL_REQUIRED,
	"repeated": descriptorpb.FieldDescriptorProto_LABEL_REPEATED,
}

func describeField(f *field) *descriptorpb.FieldDescriptorProto {
	d := &descriptorpb.FieldDescriptorProto{
		Name:         &f.name,
		Number:       &f.number,
		Label:        labels[f.label].Enum(),
		DefaultValue: f.defaultValue,
		JsonName:     f.jsonName,
		Options:      describeOptions(&descriptorpb.FieldOptions{}, f.options),
	}
	d.Type, d.TypeName = describeType(f.kind)
	return d
}

func describeType(t typeName) (*descriptorpb.FieldDescriptorProto_Type, *string) {
	if t.definition == nil {
		if kind := scalars[t.text]; kind != 0 {
			return &kind, nil
		}
		return nil, &t.text
	}
	kind := descriptorpb.FieldDescriptorProto_TYPE_MESSAGE
	if t.definition.enum != nil {
		kind = descriptorpb.FieldDescriptorProto_TYPE_ENUM
	}
	return &kind, proto.String(t.normalize().text)
}

// describeEntry returns the type that descriptors use for the entries of a map.
func describeEntry(f *field) *descriptorpb.DescriptorProto {
	key := &field{name: "key", number: 1, kind: typeName{text: f.key}}
	entry := &field{name: "value", number: 2, kind: f.kind}
	var name strings.Builder
	for word := range strings.SplitSeq(f.name, "_") {
		if word != "" {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	return &descriptorpb.DescriptorProto{
		Name:    proto.String(name.String() + "Entry"),
		Field:   []*descriptorpb.FieldDescriptorProto{describeField(key), describeField(entry)},
		Options: &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)},
	}
}

func (s serializer) addGroups(d *descriptorpb.DescriptorProto, groups []*group) {
	for _, g := range groups {
		inner := &descriptorpb.DescriptorProto{Name: &g.name}
		s.addFields(inner, g.fields)
		d.NestedType = append(d.NestedType, inner)
		d.Field = append(d.Field, &descriptorpb.FieldDescriptorProto{
			Name:     proto.String(strings.ToLower(g.name)),
			Number:   &g.number,
			Label:    labels[g.label].Enum(),
			Type:     descriptorpb.FieldDescriptorProto_TYPE_GROUP.Enum(),
			TypeName: &g.name,
		})
	}
}

// addRanges adds the numbers of extensions, and what is reserved. The end of a range is the first
// number after it.
func addRanges(d *descriptorpb.DescriptorProto, m *message) {
	for _, e := range m.extensions {
		for _, n := range e.numbers {
			d.ExtensionRange = append(d.ExtensionRange, &descriptorpb.DescriptorProto_ExtensionRange{
				Start:   proto.Int32(n.first),
				End:     proto.Int32(n.last + 1),
				Options: describeOptions(&descriptorpb.ExtensionRangeOptions{}, e.options),
			})
		}
	}
	for _, n := range slices.Concat(m.reserved...) {
		if n.name != "" {
			d.ReservedName = append(d.ReservedName, n.name)
			continue
		}
		d.ReservedRange = append(d.ReservedRange, &descriptorpb.DescriptorProto_ReservedRange{
			Start: proto.Int32(n.first),
			End:   proto.Int32(n.last + 1),
		})
	}
}

func (s serializer) describeExtends(extends []*extend) (out []*descriptorpb.FieldDescriptorProto) {
	for _, e := range extends {
		_, extended := describeType(e.message)
		for _, f := range e.fields {
			d := describeField(f)
			d.Extendee = extended
			if s.isProto3 && f.label == "optional" {
				d.Proto3Optional = proto.Bool(true)
			}
			out = append(out, d)
		}
	}
	return out
}

func (s serializer) describeEnums(enums []*enum) (out []*descriptorpb.EnumDescriptorProto) {
	for _, e := range enums {
		d := &descriptorpb.EnumDescriptorProto{
			Name:    &e.name,
			Options: describeOptions(&descriptorpb.EnumOptions{}, e.options),
		}
		for i := range e.values {
			v := &e.values[i]
			d.Value = append(d.Value, &descriptorpb.EnumValueDescriptorProto{
				Name:    &v.name,
				Number:  &v.number,
				Options: describeOptions(&descriptorpb.EnumValueOptions{}, v.options),
			})
		}
		// In proto3, zero must come first, but the normal form sorts negative values before it.
		if at := slices.IndexFunc(e.values, func(v enumValue) bool { return v.number == 0 }); s.isProto3 && at > 0 {
			d.Value = slices.Concat(d.Value[at:at+1], d.Value[:at], d.Value[at+1:])
		}
		for _, n := range slices.Concat(e.reserved...) {
			if n.name != "" {
				d.ReservedName = append(d.ReservedName, n.name)
				continue
			}
			last := n.last // here the range contains its end
			if last == maxNumber {
				last = math.MaxInt32
			}
			d.ReservedRange = append(d.ReservedRange, &descriptorpb.EnumDescriptorProto_EnumReservedRange{
				Start: proto.Int32(n.first),
				End:   &last,
			})
		}
		out = append(out, d)
	}
	return out
}

func describeServices(services []*service) (out []*descriptorpb.ServiceDescriptorProto) {
	for _, s := range services {
		d := &descriptorpb.ServiceDescriptorProto{
			Name:    &s.name,
			Options: describeOptions(&descriptorpb.ServiceOptions{}, s.options),
		}
		for _, m := range s.methods {
			_, request := describeType(m.request)
			_, response := describeType(m.response)
			d.Method = append(d.Method, &descriptorpb.MethodDescriptorProto{
				Name:            &m.name,
				InputType:       request,
				OutputType:      response,
				ClientStreaming: &m.requestStreams,
				ServerStreaming: &m.responseStreams,
				Options:         describeOptions(&descriptorpb.MethodOptions{}, m.options),
			})
		}
		out = append(out, d)
	}
	return out
}
