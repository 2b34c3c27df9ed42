// Package serde converts between JSON and the data of records that have a schema. The JSON is that
// of Confluent's REST proxy: Avro's JSON encoding, the JSON mapping of Protobuf, or any JSON that
// fits a JSON Schema.
//
// Start with Codec in codec.go.
//
// Weir executes no rules of schemas, so rules.go keeps it from writing plaintext. An enabled ENCRYPT rule for
// writes rejects a record that has a value in a field with one of the rule's tags, or in any field if the
// rule has no tags. ENCRYPT_PAYLOAD rejects every record. Tags count in the schema, its references and its
// metadata, and fields are matched by name, whichever type has them. Tombstones and redrives pass, and so
// does an edit that keeps the encrypted values. A tombstone's key is checked like any other.
package serde
