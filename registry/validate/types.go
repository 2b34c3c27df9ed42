package validate

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"

	"weir/registry/protobuf"
	"weir/registry/schema"
)

// Schema is what a schema registry knows of a schema id.
type Schema struct {
	Subjects []string // that have the schema; none if the registry does not know the id
	Types    []Type   // that the schema defines at its top level
	// IsProtobuf tells that a record says after the id which of the types it has. Records of other
	// formats have the first one.
	IsProtobuf bool
	// Next is what the id means in another context of the registry, or nil.
	Next *Schema
}

// Type is a named type of a schema.
type Type struct {
	Name   string // with the package or the namespace
	Nested []Type // defined inside the type
}

// ParseTypes returns the named types of a schema: the record of an Avro schema, the messages of a
// Protobuf schema, or the title of a JSON Schema.
func ParseTypes(format schema.Type, text string) ([]Type, error) {
	switch format {
	case schema.Protobuf:
		file, err := protobuf.Describe(text)
		if err != nil {
			return nil, err
		}
		return listMessages(file.GetPackage(), file.GetMessageType()), nil
	case schema.JSONSchema:
		return parseTitle(text), nil
	case schema.Avro, "":
		return parseAvroRecord(text), nil
	}
	return nil, fmt.Errorf("schemas of the type %.50q are unknown to Weir", format)
}

// listMessages returns the messages that are defined inside a package or a message.
func listMessages(outer string, messages []*descriptorpb.DescriptorProto) []Type {
	var types []Type
	for _, m := range messages {
		name := qualifyName(outer, m.GetName())
		types = append(types, Type{Name: name, Nested: listMessages(name, m.GetNestedType())})
	}
	return types
}

func qualifyName(outer, name string) string {
	if outer == "" {
		return name
	}
	return outer + "." + name
}

// parseTitle returns the title of a JSON Schema, which Confluent's serializers take for its name.
func parseTitle(text string) []Type {
	var s struct {
		Title string `json:"title"`
	}
	if json.Unmarshal([]byte(text), &s) != nil || s.Title == "" {
		return nil
	}
	return []Type{{Name: s.Title}}
}

// parseAvroRecord returns the record that an Avro schema defines. Other types have no name in
// Confluent's serializers.
func parseAvroRecord(text string) []Type {
	var s struct {
		Type      string `json:"type"`
		Name      string `json:"name"`
		Namespace string `json:"namespace"`
	}
	if json.Unmarshal([]byte(text), &s) != nil || s.Type != "record" {
		return nil
	}
	if strings.Contains(s.Name, ".") {
		s.Namespace = ""
	}
	return []Type{{Name: qualifyName(s.Namespace, s.Name)}}
}

// typeName returns the name of the type that the data after a schema id has, or "".
func (s *Schema) typeName(data []byte) string {
	path := []int{0}
	if s.IsProtobuf {
		path = readPath(data)
	}
	types := s.Types
	name := ""
	for _, index := range path {
		if index < 0 || index >= len(types) {
			return ""
		}
		name = types[index].Name
		types = types[index].Nested
	}
	return name
}

// maxPath limits how deeply the type of a Protobuf record can be nested.
const maxPath = 100

// readPath reads where the schema defines the message of a Protobuf record: the index of a message,
// then the index of a message inside that one, and so on. Their number comes first, and 0 stands
// for the first message of the schema.
func readPath(data []byte) []int {
	count, n := binary.Varint(data)
	if n <= 0 || count < 0 || count > maxPath {
		return nil
	}
	if count == 0 {
		return []int{0}
	}
	path := make([]int, count)
	for i := range path {
		data = data[n:]
		var index int64
		if index, n = binary.Varint(data); n <= 0 || index > math.MaxInt32 {
			return nil
		}
		path[i] = int(index)
	}
	return path
}
