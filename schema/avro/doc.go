// Package avro parses, prints and compares Avro schemas as Confluent's schema registry does. The
// words of its errors and explanations are those of the registry, because people search for them.
//
// Start with Format in format.go. Type in type.go is a parsed schema. DataReader in data_read.go
// converts data to JSON, and AppendData in data_write.go does the reverse.
package avro
