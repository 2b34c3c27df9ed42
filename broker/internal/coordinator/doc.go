// Package coordinator runs replicated state machines that keep their state in an internal topic:
// the coordinators for groups, transactions and share groups. A machine does no I/O. An operation
// reads the state of the machine and returns Effects. Only Replay changes the state that must
// survive a failure. The runtime does everything else: it has a shard for each partition of the
// topic, with its clock, timers and log.
//
// An operation does not wait for the disk or for other replicas. The runtime replays its records at
// once, at the offsets that they will have, and appends them together with the records of other
// operations. It sends the replies when the high watermark has passed the records. Nothing is
// undone: if an append or a machine fails, the runtime fails all waiting requests, drops the
// machine and loads the shard from the log again.
//
// The package does not depend on groups or on Kafka's messages. Its log is an interface.
//
// Start reading at Effects and Machine in effects.go, then at shard.go.
//
// The group has this runtime and the three state machines. Of the groups of broker/internal, it may import
// only replication.
package coordinator
