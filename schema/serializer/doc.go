// Package serializer converts between text and the bytes that Kafka's built-in serializers write, such
// as LongSerializer.
package serializer
