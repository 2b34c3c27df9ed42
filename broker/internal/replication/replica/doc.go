// Package replica manages the partitions of this broker: their locks, logs and timers, fetching
// from leaders, retention and compaction. It also carries out the effects that broker/internal/replication/partition
// returns.
//
// Retention, compaction, merges, moves, repair and the scrub are jobs. Each log directory has a
// scheduler, which keeps a hung disk from stopping the jobs of the others (scheduler.go). A job claims
// a log, works without its lock, and commits; claim.go has the table of which jobs wait for which.
//
// Kafka's rules are not decided here but in broker/internal/replication/partition. Start reading at manager.go.
//
// A log is deleted only if the metadata proves that it is obsolete. Any other log that does not belong to
// this broker is renamed to TOPIC-PARTITION.TOPICID.RANDOM-stray (stray.go). Followers, uploads to tiered
// storage and moves between log directories all stop at damage until it is repaired.
//
// A log directory is full when only its reserve is left (decision 0022). If another program uses up the
// reserve, the directory is offline until there is free space again.
package replica
