package validate

import (
	"encoding/json"
	"fmt"
	"strings"

	"weir/schema"
	"weir/schema/protobuf"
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
type Type = protobuf.MessageType

// ParseTypes returns the named types of a schema: the record of an Avro schema, the messages of a
// Protobuf schema, or the title of a JSON Schema.
func ParseTypes(format schema.Type, text string) ([]Type, error) {
	switch format {
	case schema.Protobuf:
		return protobuf.ListMessageTypes(text)
	case schema.JSONSchema:
		return parseTitle(text), nil
	case schema.Avro, "":
		return parseAvroRecord(text), nil
	}
	return nil, fmt.Errorf("schemas of the type %.50q are unknown to Weir", format)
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
	if !s.IsProtobuf {
		data = []byte{0} // the first type
	}
	name, _, _, _ := protobuf.ReadIndex(s.Types, data) // an invalid index has no name
	return name
}
