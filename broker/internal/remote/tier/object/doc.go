// Package object defines the objects that tiered storage keeps in a bucket: their names, their
// format, and which of them belong to the log of a partition. docs/reference/formats/object.md describes the
// format.
//
// Start reading at name.go. builder.go and index.go have the contents of an object, and lineage.go
// has the rules for objects that overlap.
package object
