package protobuf

import "google.golang.org/protobuf/types/descriptorpb"

// scalars maps the names of scalar types to their numbers in descriptors.
var scalars = map[string]descriptorpb.FieldDescriptorProto_Type{
	"double":   descriptorpb.FieldDescriptorProto_TYPE_DOUBLE,
	"float":    descriptorpb.FieldDescriptorProto_TYPE_FLOAT,
	"int64":    descriptorpb.FieldDescriptorProto_TYPE_INT64,
	"uint64":   descriptorpb.FieldDescriptorProto_TYPE_UINT64,
	"int32":    descriptorpb.FieldDescriptorProto_TYPE_INT32,
	"fixed64":  descriptorpb.FieldDescriptorProto_TYPE_FIXED64,
	"fixed32":  descriptorpb.FieldDescriptorProto_TYPE_FIXED32,
	"bool":     descriptorpb.FieldDescriptorProto_TYPE_BOOL,
	"string":   descriptorpb.FieldDescriptorProto_TYPE_STRING,
	"bytes":    descriptorpb.FieldDescriptorProto_TYPE_BYTES,
	"uint32":   descriptorpb.FieldDescriptorProto_TYPE_UINT32,
	"sfixed32": descriptorpb.FieldDescriptorProto_TYPE_SFIXED32,
	"sfixed64": descriptorpb.FieldDescriptorProto_TYPE_SFIXED64,
	"sint32":   descriptorpb.FieldDescriptorProto_TYPE_SINT32,
	"sint64":   descriptorpb.FieldDescriptorProto_TYPE_SINT64,
}

// isKey reports whether the keys of a map can have a type.
func isKey(name string) bool {
	switch name {
	case "double", "float", "bytes":
		return false
	}
	return scalars[name] != 0
}

// encoding is how the bytes of a value are written. A reader can exchange types with the same
// encoding for each other.
type encoding int

const (
	varintEncoding encoding = iota
	zigzagEncoding
	textEncoding
	fixed32Encoding
	fixed64Encoding
	floatEncoding
	doubleEncoding
	messageEncoding
)

func encodingOf(t typeName) encoding {
	if t.definition != nil && t.definition.message != nil {
		return messageEncoding
	}
	switch t.text {
	case "sint32", "sint64":
		return zigzagEncoding
	case "string", "bytes":
		return textEncoding
	case "fixed32", "sfixed32":
		return fixed32Encoding
	case "fixed64", "sfixed64":
		return fixed64Encoding
	case "float":
		return floatEncoding
	case "double":
		return doubleEncoding
	}
	return varintEncoding // also enums
}
