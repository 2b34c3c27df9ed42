// Package share implements the share coordinator (KIP-932) as a pure state machine. For each
// partition that a share group reads, it stores the offset where delivery starts, and the state of
// the records after that offset. It implements coordinator.Machine for one partition of
// __share_group_state.
//
// The leader of a topic partition decides which member of a group gets a record (package
// broker/internal/request/share). It stores the state of the records in the share coordinator. After a change of the
// leader, the new leader reads the state from there. The group coordinator creates and deletes the
// state.
//
// The topic is not compacted. A snapshot record replaces all earlier records of its share
// partition, and update records follow it. The machine asks the runtime to delete the records
// before the oldest snapshot that is still needed.
//
// Start reading at machine.go, which has the state. requests.go has the operations, batches.go
// merges the states of records, and records.go reads and writes Kafka's formats.
package share
