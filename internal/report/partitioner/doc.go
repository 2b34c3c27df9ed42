// Package partitioner computes the partitions that Kafka's producers choose for a key.
package partitioner
