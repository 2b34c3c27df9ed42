// Package wire encodes and decodes the fields of the records in which Kafka's coordinators store
// their state. Strings have an int16 length, or a compact length in flexible schemas (KIP-482).
// Start reading at Reader.
package wire
