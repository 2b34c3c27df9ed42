// Package jsonschema parses, prints and compares JSON Schemas as Confluent's schema registry does.
// The words of its explanations are those of the registry, because people search for them.
//
// Start with Format in format.go. node in node.go is a parsed schema, and compare.go compares two.
package jsonschema
