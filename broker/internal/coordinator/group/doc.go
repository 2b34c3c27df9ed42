// Package group implements the group coordinator as a pure state machine: classic groups, consumer
// groups (KIP-848), share groups (KIP-932), streams groups (KIP-1071) and committed offsets. It
// implements coordinator.Machine for one partition of __consumer_offsets.
//
// The package contains no server and no clock. Requests, the time, member ids and the metadata of
// the cluster are arguments, and the results are coordinator.Effects. Hard state is what the log
// contains: offsets, the last GroupMetadata record of a classic group, and the records of consumer,
// share and streams groups. Only Replay and ReplayMarker change hard state. Soft state is
// everything else, such as the joining members of a classic group, waiting requests and timers.
// After a load, Elected rebuilds the soft state from the hard state.
//
// Start reading at machine.go, which has the state, step.go for one operation, and replay.go for
// the meaning of the log. Then read the file of the kind of group: classic.go, consumer.go,
// share.go or streams.go. Committed offsets are in offsets.go.
package group
