// Package partition contains Kafka's rules for one partition, without I/O: leader and follower,
// ISR, high watermark, last stable offset, producers and their sequence numbers, leader epochs, and
// waiting Produce and Fetch requests. Each method is a step: it takes an event and the current
// time, changes the state, and returns effects.
//
// The package has no locks, goroutines or clocks; broker/internal/replication/replica provides them. The log is an
// interface. Package wal implements it on disk. Package memlog implements it in memory for
// simulations, and can lose unsynced bytes. Start reading at log.go, then partition.go. integrity.go
// and repair.go have the rules for damaged logs.
//
// A repair rejects a source for the reasons in repair_rules.go. A source that does not know a transaction's
// outcome, or has not compacted as far, becomes usable when it catches up. Leader epochs that prove nothing
// may do so once both replicas have the same leader. A source that has removed tombstones or markers which
// this replica needs stays unusable, so the replica needs a resync. A source that is missing records has
// discarded them, so this replica must discard them too, or be resynced.
package partition
