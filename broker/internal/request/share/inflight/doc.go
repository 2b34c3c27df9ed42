// Package inflight is the state machine of a share partition: a partition as one share group reads
// it (KIP-932). It decides which member gets which records, counts deliveries, and applies
// acknowledgements. It does no I/O: package share connects it to the log, the clock and the share
// coordinator.
//
// A record is available, acquired by a member, acknowledged, or archived. The delivery of all
// records before Partition.Start is complete. The records after that are in flight, up to the last
// record that was ever acquired. Neighbouring records with the same state are stored as one run, so
// the cost of an operation does not depend on the number of records.
//
// An acknowledgement takes effect in two steps, because the share coordinator has to store it.
// Acknowledge changes the runs and returns what to store. Complete confirms the change or undoes
// it.
//
// Start reading at partition.go. acquire.go gives records to members. acknowledge.go applies
// acknowledgements, and ends acquisition locks in Expire.
package inflight
