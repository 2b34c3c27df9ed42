// Package coordinators runs the group, transaction and share coordinators of a broker, and the
// delivery of records to share groups.
//
// The rules of the coordinators are state machines without I/O (broker/internal/coordinator/group, broker/internal/coordinator/txn
// and broker/internal/coordinator/share). Package coordinator runs such a machine for each partition of an internal
// topic. This package connects the machines with the broker:
//
//   - topicLog implements coordinator.Log with the replicas of this broker.
//   - leadership tells the runtime which partitions of the topic this broker leads.
//   - updates passes new settings and metadata to the machines.
//
// groups.go runs the group coordinator, txns.go the transaction coordinator, and shares.go the
// share coordinator. sharegroups.go and deadletters.go serve package broker/internal/request/share. recovered_ends.go
// and recovered_txns.go reconcile the coordinators with the partitions after a recovery, and
// recovered_export.go does so for an export. Start with groups.go.
//
// After a recovery, committed offsets are limited to the end of their partition, which only its leader can
// report. So while a partition has had no leader since the recovery, its consumers wait, and tools get
// UNSTABLE_OFFSET_COMMIT. Starting its broker or an unclean election ends that.
//
// A transaction that was open at a partition's recovered end gets the outcome that its coordinator has
// recorded. If that partition of __transaction_state is lost for good, the transaction stays open until an
// unclean election. A transaction of version 1 is identified by its time, so it can get another one's outcome
// if clocks differ, or if the partition has lost records while the producer ran, as when its topic was
// recreated.
//
// When a partition continues without lost data, the transactions that their coordinator no longer knows are
// aborted.
package coordinators
