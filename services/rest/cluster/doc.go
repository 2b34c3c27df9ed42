// Package cluster has what all versions of the REST proxy's API share: the client that produces
// records, in producer.go, and how errors of a Kafka cluster look in HTTP, in errors.go.
//
// If the user lacks DescribeConfigs on a topic, its max.message.bytes is unknown, and batches have up to 64
// KiB. A lower producer.max.request.size makes them smaller. At most every ten minutes for a topic, keys.go
// reads its newest keys if the user may, and logs a warning if they contradict Java's partitioner.
package cluster
