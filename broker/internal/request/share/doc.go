// Package share delivers records to the members of share groups (KIP-932), on the broker that leads
// the partition. ShareFetch and ShareAcknowledge are its API keys.
//
// Package inflight decides which member gets which record, and does no I/O. This package connects
// it to the log, the clock and the share coordinator, which stores the state of the records. It
// also keeps the share sessions, and the requests that wait for records. It does not depend on
// connections or Kafka's messages.
//
// Start reading at manager.go. partition.go manages one share partition, with the timer that ends
// acquisition locks. fetch.go serves a member's request for records, sessions.go keeps the share
// sessions, and parking.go lets their requests skip partitions without records.
package share
