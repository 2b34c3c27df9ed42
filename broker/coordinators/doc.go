// Package coordinators runs the group, transaction and share coordinators of a broker, and the
// delivery of records to share groups.
//
// The rules of the coordinators are state machines without I/O (coordinator/group, coordinator/txn
// and coordinator/share). Package coordinator runs such a machine for each partition of an internal
// topic. This package connects the machines with the broker:
//
//   - topicLog implements coordinator.Log with the replicas of this broker.
//   - leadership tells the runtime which partitions of the topic this broker leads.
//   - updates passes new settings and metadata to the machines.
//
// groups.go runs the group coordinator, txns.go the transaction coordinator, and shares.go the
// share coordinator. sharegroups.go and deadletters.go serve package broker/share. recovered_ends.go
// and recovered_txns.go reconcile the coordinators with the partitions after a recovery. Start with
// groups.go.
package coordinators
