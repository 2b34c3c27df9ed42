// Package schema defines what a schema registry needs to know of a schema, whatever its format is,
// and which versions of a schema must be compatible with each other.
//
// Each format has a package of its own beside this one, which implements Format and Schema. Start
// with FindIncompatibilities in level.go to see how the registry uses them.
//
// The layer has the schema formats, the codecs of records, and the registry's state and client. It may import
// security, config, protocol and internal.
package schema
