// Package segments reads the folder of one partition in Kafka's data directory. It never changes a
// file there. A Part is the older part of a partition, for a broker that continues Kafka's log in
// one of its own.
//
// Start reading at Open. segment_files.go finds the segments that count, and recover.go their end
// after a kill. read.go returns batches, and legacy_messages.go converts messages of format 0 and
// 1.
package segments
