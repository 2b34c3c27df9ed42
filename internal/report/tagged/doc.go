// Package tagged reads and writes the tagged fields that Weir adds to Kafka's messages. Kafka, its
// clients and earlier versions of Weir skip fields that they do not know.
package tagged
