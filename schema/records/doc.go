// Package records converts the keys and values of records between bytes and JSON, for the console
// and the commands. It finds the schema, and leaves the payload to package readable.
//
// Start with Codec in codec.go. ref.go has where a record names its schema, registry.go the cache of
// a registry's schemas, file.go local schema files, and builtin.go Kafka's built-in serializers.
// guard.go keeps data that is not encoded out of topics with a schema.
package records
