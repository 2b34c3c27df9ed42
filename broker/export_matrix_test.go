package broker

import (
	"weir/controller"
)

// Abandon makes Close skip the controlled shutdown.
func (b *Broker) Abandon() { b.registration.Abandon() }

// Image returns the broker's copy of the metadata.
func (b *Broker) Image() *controller.Image { return b.node.Image() }

// SnapshotMetadata takes a snapshot of the metadata.
func (b *Broker) SnapshotMetadata() error { return b.node.TakeSnapshot() }
