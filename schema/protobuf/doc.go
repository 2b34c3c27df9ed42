// Package protobuf parses, prints and compares Protobuf schemas as Confluent's schema registry
// does. The words of its errors and explanations are those of the registry, because people search
// for them.
//
// The package has a parser of its own. The registry accepts schemas that protoc and its relatives
// refuse, such as two fields with the same number, and keeps them in its topic. Weir must be able
// to read that topic.
//
// Start with Format in format.go. The file type in file.go is a parsed schema.
package protobuf
