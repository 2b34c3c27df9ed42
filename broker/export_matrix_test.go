package broker

import (
	"weir/broker/internal/node"
	"weir/controller"
)

// Abandon makes Close skip the controlled shutdown.
func (b *Broker) Abandon() { node.Of(b).Abandon() }

// Image returns the broker's copy of the metadata.
func (b *Broker) Image() *controller.Image { return node.Of(b).Raft().Image() }

// SnapshotMetadata takes a snapshot of the metadata.
func (b *Broker) SnapshotMetadata() error { return node.Of(b).Raft().TakeSnapshot() }
