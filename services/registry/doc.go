// Package registry serves the HTTP API of a schema registry, with the routes, answers and errors of
// Confluent's registry.
//
// Start with routes in routes.go. The rules are in package state; a Store keeps the state, and
// writes what a request changes.
//
// # Minor differences from Confluent's registry
//
// docs/reference/schema-registry.md has the differences that can affect a migration. These are the others.
//
// A registration returns version and guid only to clients that send the header
// Confluent-Accept-Unknown-Properties. It returns the schema only if it has metadata or rules. If such a
// client registers a Protobuf descriptor, that schema is a descriptor too. GET /schemas accepts
// deletedOnly=true. If a schema was imported under several ids, new registrations get the lowest. An alias
// that has versions of its own is not followed.
//
// Four fixes from after version 8.3.1 apply: Protobuf fields are compared by number across oneofs, multipleOf
// is compared as a decimal number, * cannot be a new subject, and IMPORT mode does not normalize new schemas.
// Because of the last, a later registration with normalization can create another version.
//
// Parse errors have the same codes but other texts. An invalid compatibilityPolicy gets error 42203, whereas
// Confluent drops it. Errors inside unevaluatedProperties and unevaluatedItems are not reported.
//
// Normalized Protobuf keeps all digits of numbers, which Confluent rounds to three decimals.
// format=serialized keeps groups, which Confluent omits, and puts the zero value of a proto3 enum first.
// Validation rules in Confluent's Protobuf options are stored.
//
// # Encryption keys
//
// A key is replicated before the response, and its material never changes. Of concurrent creators, one
// succeeds, and the others get status 409 and read that key.
package registry
