// Package kafkadata lets a broker start on the data of a stopped Apache Kafka: Kafka's topics,
// configs and users become Weir's metadata, its segments become the remote log of each partition,
// and its groups and transactions go into the topics of Weir's coordinators. The packages below this
// one read and write Kafka's files. Decision 0018 has the reasons.
//
// The first start reads Kafka's metadata, and writes a manifest of where each partition ends. Later
// starts need only the manifest. Kafka's files are never changed. Start reading at Find.
//
// Imported committed offsets expire as if they were committed at Weir's first start. The copy of Kafka's
// records into Weir's logs begins when a log directory has space for all its partitions plus 256 MiB
// (broker/internal/replication/replica).
package kafkadata
