// Package controller holds the cluster's metadata as a pure state machine: it turns requests into
// records, and records into an image.
//
// The leader of the quorum decides requests and writes Kafka's own metadata records. Every node
// merges these records into its image. The package has no clock, randomness or I/O; callers pass
// the time and a source of randomness. Consensus is the job of package controller/raft.
//
// Start reading at image.go, then at controller.go, which maps requests to their handlers.
//
// Only automatic moves observe the pauses in balance_wait.go; the moves of commands do not wait for them. A
// replica in a full or failed log directory cannot move if every other broker already has one. Its partition
// is reported as stuck until there is free space, or the directory is replaced or removed from log.dirs.
//
// Balancing has these goals, in order: drain brokers that are being removed, and rebuild the replicas of
// offline brokers and of full or failed log directories; spread each partition over the racks; move replicas
// off disks that are over 80% full; even out replicas, leaders and bytes. Manually assigned partitions move
// only for the first goal.
//
// An unclean election that an operator requests can elect an empty log on a replaced disk. One that
// unclean.leader.election.enable starts never does.
//
// The layer has the metadata and its consensus, which the broker runs and the offline tools read. It may
// import security, config, wal, protocol and internal.
package controller
