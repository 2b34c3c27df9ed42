package registry

import (
	"fmt"
	"strings"

	"weir/compat-tests/internal/clients"
)

// A sample is a value with its schema. Each schema has a reference, and each value the field email.
type sample struct {
	clients.Setup
	value string
}

const customer = `{"email":"ann@example.com","address":{"city":"Köln"},"tags":{"a":"b"}}`

// samples returns a customer in each format, and then two nested Protobuf messages. Unless noteType is
// "", customers also have the field note, of type string or bool.
func samples(noteType string) []sample {
	withNote := func(text, field string, types ...string) string {
		switch noteType {
		case "string":
			field = fmt.Sprintf(field, types[0])
		case "bool":
			field = fmt.Sprintf(field, types[1])
		default:
			field = ""
		}
		return strings.Replace(text, "NOTE", field, 1)
	}
	message := func(topic, name string, index ...int) clients.Setup {
		return clients.Setup{Topic: topic, Format: "PROTOBUF", Message: name, Index: index,
			ImportName: "address.proto", Import: `syntax = "proto3"; package shop; message Address { string city = 1; }`,
			Schema: withNote(protobufSchema, "%s note = 4;", "string", "bool"),
			Descriptors: []byte(withNote(strings.ReplaceAll(descriptors, "TAGS_ENTRY", tagsEntry),
				`, {"name": "note", "jsonName": "note", "number": 4, "label": 1, "type": %s}`, "9", "8"))}
	}
	return []sample{
		{clients.Setup{Topic: "avro", Format: "AVRO", ImportName: "shop.Address",
			Import: `{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":"string"}]}`,
			Schema: withNote(avroSchema, `,{"name":"note","type":%s}`, `"string","default":""`, `"boolean","default":false`)}, customer},
		{clients.Setup{Topic: "json", Format: "JSON", ImportName: "address.json",
			Import: `{"$id":"address.json","type":"object","properties":{"city":{"type":"string"}}}`,
			Schema: withNote(jsonSchema, `,"note":{"type":%q}`, "string", "boolean")}, customer},
		{message("protobuf", "shop.Customer", 0), customer},
		{message("nested", "shop.Order.Buyer", 1, 0), `{"email":"ann@example.com","tags":{"a":"b"}}`},
		{message(besideMap, "shop.Event.Visitor", 2, 0), `{"email":"ann@example.com"}`},
	}
}

// besideMap is the topic of a message that is declared after a map field, where serializers disagree about indexes.
const besideMap = "beside-map"

const (
	avroSchema = `{"type":"record","name":"Customer","namespace":"shop","fields":[{"name":"email","type":"string"},` +
		`{"name":"address","type":"shop.Address"},{"name":"tags","type":{"type":"map","values":"string"}}NOTE]}`
	jsonSchema = `{"title":"Customer","type":"object","additionalProperties":false,"properties":{"email":{"type":"string"},` +
		`"address":{"$ref":"address.json"},"tags":{"type":"object"}NOTE}}`
	protobufSchema = `syntax = "proto3"; package shop; import "address.proto";
message Customer { string email = 1; Address address = 2; map<string, string> tags = 3; NOTE }
message Order { message Buyer { string email = 1; map<string, string> tags = 2; } }
message Event { map<string, string> tags = 1; message Visitor { string email = 1; } message Product { string title = 1; } }`

	// descriptors is what protoc makes of protobufSchema and its import.
	descriptors = `{"file": [
  {"name": "address.proto", "package": "shop", "syntax": "proto3", "messageType": [
    {"name": "Address", "field": [{"name": "city", "jsonName": "city", "number": 1, "label": 1, "type": 9}]}]},
  {"name": "customer.proto", "package": "shop", "syntax": "proto3", "dependency": ["address.proto"], "messageType": [
    {"name": "Customer", "field": [
      {"name": "email", "jsonName": "email", "number": 1, "label": 1, "type": 9},
      {"name": "address", "jsonName": "address", "number": 2, "label": 1, "type": 11, "typeName": ".shop.Address"},
      {"name": "tags", "jsonName": "tags", "number": 3, "label": 3, "type": 11, "typeName": ".shop.Customer.TagsEntry"} NOTE],
     "nestedType": [TAGS_ENTRY]},
    {"name": "Order", "nestedType": [
      {"name": "Buyer", "field": [
        {"name": "email", "jsonName": "email", "number": 1, "label": 1, "type": 9},
        {"name": "tags", "jsonName": "tags", "number": 2, "label": 3, "type": 11, "typeName": ".shop.Order.Buyer.TagsEntry"}],
       "nestedType": [TAGS_ENTRY]}]},
    {"name": "Event", "field": [{"name": "tags", "jsonName": "tags", "number": 1, "label": 3, "type": 11, "typeName": ".shop.Event.TagsEntry"}],
     "nestedType": [
      TAGS_ENTRY,
      {"name": "Visitor", "field": [{"name": "email", "jsonName": "email", "number": 1, "label": 1, "type": 9}]},
      {"name": "Product", "field": [{"name": "title", "jsonName": "title", "number": 1, "label": 1, "type": 9}]}]}]}]}`
	tagsEntry = `{"name": "TagsEntry", "options": {"mapEntry": true}, "field": [
  {"name": "key", "jsonName": "key", "number": 1, "label": 1, "type": 9}, {"name": "value", "jsonName": "value", "number": 2, "label": 1, "type": 9}]}`
)
