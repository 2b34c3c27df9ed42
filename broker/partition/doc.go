// Package partition contains Kafka's rules for one partition, without I/O: leader and follower,
// ISR, high watermark, last stable offset, producers and their sequence numbers, leader epochs, and
// waiting Produce and Fetch requests. Each method is a step: it takes an event and the current
// time, changes the state, and returns effects.
//
// The package has no locks, goroutines or clocks; broker/replica provides them. The log is an
// interface. Package wal implements it on disk. Package memlog implements it in memory for
// simulations, and can lose unsynced bytes. Start reading at log.go, then partition.go. integrity.go
// and repair.go have the rules for damaged logs.
package partition
