// Package mirror moves another Kafka cluster, the source, into this one while clients still use the
// source. It copies topics, partitions, settings, records and the offsets of groups, until each
// topic is detached. The source never gets a write.
//
// Records are replicated: the leader of a partition reads them from the leader at the source, and
// its followers read from it as always (readers.go, reader.go). One broker of the cluster does the
// rest (copier.go, settings.go, groups.go). The state of a topic is its setting
// branch.state, so all brokers know it. tombstones.go explains when a compacted topic stops following.
//
// Start reading at Follower.
//
// A topic is reported as stalled if at least one partition cannot be copied, and as not-copied if it has not
// been created here, or this cluster already had a topic with its name. It is unknown if a partition's leader
// is offline, a request timed out, or the user lacks DescribeConfigs on it.
package mirror
