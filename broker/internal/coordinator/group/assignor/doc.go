// Package assignor assigns partitions to the members of consumer and share groups, and tasks to the
// members of streams groups. It implements Kafka's server assignors: uniform and range for consumer
// groups, simple for share groups, and sticky for streams groups. An assignor is a function of its
// Spec: the same spec gives the same assignment.
//
// The package keeps no state and knows no epochs. Its result is a target, and package group moves
// the members to it.
//
// Start reading at Spec in assignor.go.
package assignor
