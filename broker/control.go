package broker

import (
	"context"

	"weir/broker/control"
	"weir/broker/internal/node"
)

// Control returns the control API of the broker and its Cluster, or nil without control.enable.
func (b *Broker) Control() *control.Control {
	if !b.isSupervised() {
		return nil
	}
	return b.supervisor.Control
}

func (b *Broker) isSupervised() bool { return node.Of(b).Config().Faults != nil }

// supervised implements supervisor.Broker.
type supervised struct {
	*Broker
	cfg Config
}

func (s supervised) Suspend() error {
	if s.cluster != nil {
		s.cluster.markStopped(s.NodeID())
	}
	return node.Of(s).Close()
}

func (s supervised) Resume(ctx context.Context) error {
	if s.cluster != nil {
		return s.cluster.Restart(ctx, s.NodeID())
	}
	return s.start(ctx, s.cfg)
}
