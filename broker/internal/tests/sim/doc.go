// Package sim runs a whole cluster from one seed. The controller, the partitions and the runtimes
// and state machines of the coordinators are the real code; logs are in memory. Clients produce
// with and without transactions, commit offsets and consume.
//
// The network loses, delays and reorders messages, and the clock is a number. Brokers crash, lose
// unsynced data, all data or the end of a log, shut down, and are cut off in one direction or both,
// while partitions are reassigned and compacted, and the controller balances the cluster (balance.go).
// Everything happens in one goroutine, so a seed always gives the same run.
//
// Only pure code can run here. That includes the rules for damaged replicas, partition.Integrity and
// partition.Repair: the faults only damage logs. The code around it is modelled in a few lines:
//
//   - quorum.go: Raft, as a replicated log
//   - replica.go and fetch.go: broker/internal/replication/replica
//   - damage.go: logs that lose their end, and the reports of broker/internal/replication/replica about them
//   - repair.go: corrupt disks, and the repair jobs of broker/internal/replication/replica
//   - disk.go: hung and full disks
//   - compaction.go: the cleaner of broker/internal/replication/replica and wal
//   - coordinators.go and topiclog.go: broker/internal/request/coordinators
//   - serve.go: the handlers of broker/internal/request/api
//
// A log knows its damage immediately. No topic is tiered, no leader epoch is damaged, and all brokers
// can repair, so only the tests of broker/internal/replication/partition reach the rules for those cases.
//
// A request may arrive after its sender has given up on it. The exceptions are requests for which
// Kafka, too, relies on the closed connection: proposals of in-sync replicas, offset commits
// outside of transactions, and the requests of version 1 transactions. Markers from a coordinator
// that has lost its partition may arrive late in either version. With version 1, the exception is a
// marker that would end a later transaction, because Kafka cannot tell such markers apart either.
//
// check.go has the invariants. Start reading at runWorld in world.go.
package sim
