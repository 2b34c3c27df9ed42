package protobuf

import (
	"encoding/base64"
	"fmt"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// decodeDescriptor decodes a FileDescriptorProto in base64. Producers in Python register this form
// of a schema. For any other text, it returns nil.
func decodeDescriptor(text string) *descriptorpb.FileDescriptorProto {
	data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	d := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{RecursionLimit: maxDepth}).Unmarshal(data, d); err != nil {
		return nil
	}
	return d
}

// deserialize returns the schema of a descriptor.
func deserialize(d *descriptorpb.FileDescriptorProto, isLegacy bool) (*file, error) {
	r := &deserializer{isProto3: d.GetSyntax() == "proto3", isLegacy: isLegacy}
	f := &file{
		messages: r.readMessages(d.GetMessageType()),
		enums:    r.readEnums(d.GetEnumType()),
		extends:  r.readExtends(d.GetExtension()),
		services: r.readServices(d.GetService()),
		options:  r.readOptions(d.GetOptions(), "file_meta"),
	}
	if d.Package != nil {
		f.packageName = r.readName(d.GetPackage())
	}
	if r.isProto3 {
		f.syntax = "proto3"
	}
	isPublic := map[int]bool{}
	for _, i := range d.GetPublicDependency() {
		isPublic[int(i)] = true
	}
	for i, name := range d.GetDependency() {
		if isPublic[i] {
			f.publicImports = append(f.publicImports, name)
		} else {
			f.imports = append(f.imports, name)
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return parseFile(printFile(f, storedForm)) // checks the limits of a schema
}

// deserializer turns descriptors into the parts of a file.
type deserializer struct {
	isProto3 bool
	isLegacy bool  // see Format.LegacyText
	err      error // the first name that no text can have
}

func (r *deserializer) readName(name string) string {
	if !isWord(name) && r.err == nil {
		r.err = fmt.Errorf("The descriptor has the invalid name %q", name)
	}
	return name
}

func (r *deserializer) readMessages(all []*descriptorpb.DescriptorProto) (out []*message) {
	for _, d := range all {
		m := &message{
			name:     r.readName(d.GetName()),
			options:  r.readOptions(d.GetOptions(), "message_meta"),
			extends:  r.readExtends(d.GetExtension()),
			messages: r.readMessages(d.GetNestedType()),
			enums:    r.readEnums(d.GetEnumType()),
		}
		r.readMembers(m, d)
		for _, e := range d.GetExtensionRange() {
			m.extensions = append(m.extensions, extensions{
				numbers: numbers{{first: e.GetStart(), last: e.GetEnd() - 1}},
				options: r.readOptions(e.GetOptions(), ""),
			})
		}
		for _, n := range d.GetReservedRange() {
			m.reserved = append(m.reserved, numbers{{first: n.GetStart(), last: n.GetEnd() - 1}})
		}
		for _, name := range d.GetReservedName() {
			m.reserved = append(m.reserved, numbers{{name: name}})
		}
		out = append(out, m)
	}
	return out
}

// readMembers reads the fields of a message, and sorts them into its oneofs.
func (r *deserializer) readMembers(m *message, proto *descriptorpb.DescriptorProto) {
	oneofs := make([]*oneof, len(proto.GetOneofDecl()))
	for i, o := range proto.GetOneofDecl() {
		oneofs[i] = &oneof{name: r.readName(o.GetName())}
	}
	for _, member := range proto.GetField() {
		f := r.readField(member)
		i := int(member.GetOneofIndex())
		if member.OneofIndex == nil || member.GetProto3Optional() || i < 0 || i >= len(oneofs) {
			m.fields = append(m.fields, f)
			continue
		}
		f.label = ""
		oneofs[i].fields = append(oneofs[i].fields, f)
	}
	for _, o := range oneofs {
		if len(o.fields) > 0 { // the others mark optional fields
			m.oneofs = append(m.oneofs, o)
		}
	}
}

func (r *deserializer) readField(d *descriptorpb.FieldDescriptorProto) *field {
	f := &field{
		name:         r.readName(d.GetName()),
		number:       d.GetNumber(),
		defaultValue: d.DefaultValue,
		jsonName:     d.JsonName,
		options:      r.readOptions(d.GetOptions(), "field_meta"),
	}
	if d.TypeName != nil {
		f.kind.text = r.readName(d.GetTypeName())
	} else {
		f.kind.text = strings.ToLower(strings.TrimPrefix(d.GetType().String(), "TYPE_"))
	}
	switch d.GetLabel() {
	case descriptorpb.FieldDescriptorProto_LABEL_REPEATED:
		f.label = "repeated"
	case descriptorpb.FieldDescriptorProto_LABEL_REQUIRED:
		f.label = "required"
	default:
		if !r.isProto3 || d.GetProto3Optional() {
			f.label = "optional"
		}
	}
	return f
}

func (r *deserializer) readExtends(all []*descriptorpb.FieldDescriptorProto) (out []*extend) {
	for _, d := range all {
		if last := len(out) - 1; last >= 0 && out[last].message.text == d.GetExtendee() {
			out[last].fields = append(out[last].fields, r.readField(d))
			continue
		}
		out = append(out, &extend{
			message: typeName{text: r.readName(d.GetExtendee())},
			fields:  []*field{r.readField(d)},
		})
	}
	return out
}

func (r *deserializer) readEnums(all []*descriptorpb.EnumDescriptorProto) (out []*enum) {
	for _, d := range all {
		e := &enum{name: r.readName(d.GetName()), options: r.readOptions(d.GetOptions(), "enum_meta")}
		for _, v := range d.GetValue() {
			options := r.readOptions(v.GetOptions(), "enum_value_meta")
			e.values = append(e.values, enumValue{r.readName(v.GetName()), v.GetNumber(), options})
		}
		for _, n := range d.GetReservedRange() {
			last := n.GetEnd()
			if last == math.MaxInt32 {
				last = maxNumber
			}
			e.reserved = append(e.reserved, numbers{{first: n.GetStart(), last: last}})
		}
		for _, name := range d.GetReservedName() {
			e.reserved = append(e.reserved, numbers{{name: name}})
		}
		out = append(out, e)
	}
	return out
}

func (r *deserializer) readServices(all []*descriptorpb.ServiceDescriptorProto) (out []*service) {
	for _, d := range all {
		s := &service{name: r.readName(d.GetName()), options: r.readOptions(d.GetOptions(), "")}
		for _, m := range d.GetMethod() {
			s.methods = append(s.methods, &method{
				name:            r.readName(m.GetName()),
				request:         typeName{text: r.readName(m.GetInputType())},
				response:        typeName{text: r.readName(m.GetOutputType())},
				requestStreams:  m.GetClientStreaming(),
				responseStreams: m.GetServerStreaming(),
				options:         r.readOptions(m.GetOptions(), ""),
			})
		}
		out = append(out, s)
	}
	return out
}
