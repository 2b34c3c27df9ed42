package broker

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"weir/broker/bootstrap"
	"weir/broker/datadir"
	"weir/broker/quorum"
	"weir/controller"
)

// WaitForMetadata returns a configuration with which requests wait for newer metadata for up to
// most.
func WaitForMetadata(most time.Duration) Config { return Config{catchUp: most} }

// LosePower is like Kill, but the next start finds what a power failure would have left.
func (c *Cluster) LosePower(id int32) error {
	b := c.Broker(id)
	errs := []error{c.Kill(id)}
	for _, d := range b.settings.LogDirs() {
		errs = append(errs, b.cfg.FS.RemoveAll(filepath.Join(d, ".weir_running")))
	}
	return errors.Join(errs...)
}

// Kill closes a broker as if its process had been killed, as far as that is possible within one
// process: it tells neither the other brokers nor its own next start.
func (c *Cluster) Kill(id int32) error {
	b := c.Broker(id)
	if b == nil {
		return nil
	}
	b.registration.Abandon()
	errs := []error{c.Stop(id)}
	for _, d := range b.settings.LogDirs() {
		errs = append(errs, b.cfg.FS.RemoveAll(filepath.Join(d, datadir.CleanStopName)))
	}
	return errors.Join(errs...)
}

// Retired reports whether the broker's node had a vote and lost it.
func (b *Broker) Retired() bool { return b.node.Retired() }

// Finalize writes a feature's level into the metadata, even one that this binary does not serve.
func (b *Broker) Finalize(ctx context.Context, name string, level int16) error {
	return b.node.Propose(ctx, &controller.FeatureLevelRecord{Name: name, Level: level})
}

// AdmitSilent lets a node in that does not say which features it serves, and returns its id.
func (b *Broker) AdmitSilent(address string) int32 {
	return b.quorum.Admit(quorum.Presence{Node: -1, Address: address, Empty: true}).Node
}

// MayFound reports whether a node that was told of another one may found a cluster.
func (b *Broker) MayFound(ctx context.Context, other string) bool {
	return bootstrap.MayFound(ctx, &bootstrap.Config{Calls: b.calls, Log: b.log, Now: b.cfg.Now}, []string{other})
}

// Attend makes the broker's node tell the leader that it is there, and whether it is ready for a
// vote. It returns false where the node has to say so again soon.
func (b *Broker) Attend() bool { return b.quorum.AttendOnce(b.ctx) >= time.Second }

// Elect makes another voter the leader.
func (b *Broker) Elect(id int32) error { return b.node.Elect(b.ctx, id) }

// Heartbeat sends a heartbeat and returns whether the broker is still registered.
func (b *Broker) Heartbeat() bool { return b.registration.Beat(b.ctx) }

// Vote returns the last decision about a node's vote that the broker knows.
func (b *Broker) Vote(id int32) controller.VoteState { return b.node.Image().Vote(id).State }

// DemoteAsEarlierVersion takes a vote like a controller that records no decisions.
func (b *Broker) DemoteAsEarlierVersion(id int32) error {
	return errors.Join(b.node.Propose(b.ctx, controller.Vote{}.Records(id)...), b.node.Demote(id))
}

// TakeSnapshot saves the metadata of the broker's node in a snapshot.
func (b *Broker) TakeSnapshot() error { return b.node.TakeSnapshot() }

// HasController reports whether the broker's node knows an active controller.
func (b *Broker) HasController() bool { _, _, ok := b.node.Leader(); return ok }
