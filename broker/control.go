package broker

import (
	"context"

	"weir/broker/control"
	"weir/broker/fault"
	"weir/broker/internal/node"
	"weir/broker/internal/node/supervisor"
)

// supervision is what a Broker or Cluster needs of its supervisor.Supervisor.
type supervision interface {
	Control() *control.Control
	Faults() *fault.Set
	Attach(supervisor.Broker)
	Reset(ctx context.Context, reset func() error) error
	Close()
}

// Control returns the control API of the broker and its Cluster, or nil without control.enable.
func (b *Broker) Control() *control.Control {
	if !b.isSupervised() {
		return nil
	}
	return b.supervisor.Control()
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
