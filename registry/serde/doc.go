// Package serde converts between JSON and the data of records that have a schema. The JSON is that
// of Confluent's REST proxy: Avro's JSON encoding, the JSON mapping of Protobuf, or any JSON that
// fits a JSON Schema.
//
// Start with Codec in codec.go.
package serde
