package broker

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"weir/broker/bootstrap"
	"weir/broker/datadir"
	"weir/broker/internal/node"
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
	for _, d := range node.Of(b).Config().Settings.LogDirs() {
		errs = append(errs, node.Of(b).Config().FS.RemoveAll(filepath.Join(d, ".weir_running")))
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
	node.Of(b).Abandon()
	errs := []error{c.Stop(id)}
	for _, d := range node.Of(b).Config().Settings.LogDirs() {
		errs = append(errs, node.Of(b).Config().FS.RemoveAll(filepath.Join(d, datadir.CleanStopName)))
	}
	return errors.Join(errs...)
}

// Retired reports whether the broker's node had a vote and lost it.
func (b *Broker) Retired() bool { return node.Of(b).Raft().Retired() }

// Finalize writes a feature's level into the metadata, even one that this binary does not serve.
func (b *Broker) Finalize(ctx context.Context, name string, level int16) error {
	return node.Of(b).Raft().Propose(ctx, &controller.FeatureLevelRecord{Name: name, Level: level})
}

// AdmitSilent lets a node in that does not say which features it serves, and returns its id.
func (b *Broker) AdmitSilent(address string) int32 {
	return node.Of(b).Quorum().Admit(quorum.Presence{Node: -1, Address: address, Empty: true}).Node
}

// MayFound reports whether a node that was told of another one may found a cluster.
func (b *Broker) MayFound(ctx context.Context, other string) bool {
	return bootstrap.MayFound(ctx, &bootstrap.Config{Calls: node.Of(b).Calls(), Log: node.Of(b).Log(), Now: node.Of(b).Config().Now}, []string{other})
}

// Attend makes the broker's node tell the leader that it is there, and whether it is ready for a
// vote. It returns false where the node has to say so again soon.
func (b *Broker) Attend() bool {
	return node.Of(b).Quorum().AttendOnce(node.Of(b).Context()) >= time.Second
}

// Elect makes another voter the leader.
func (b *Broker) Elect(id int32) error { return node.Of(b).Raft().Elect(node.Of(b).Context(), id) }

// Heartbeat sends a heartbeat and returns whether the broker is still registered.
func (b *Broker) Heartbeat() bool { return node.Of(b).Registration().Beat(node.Of(b).Context()) }

// Vote returns the last decision about a node's vote that the broker knows.
func (b *Broker) Vote(id int32) controller.VoteState { return node.Of(b).Raft().Image().Vote(id).State }

// DemoteAsEarlierVersion takes a vote like a controller that records no decisions.
func (b *Broker) DemoteAsEarlierVersion(id int32) error {
	return errors.Join(node.Of(b).Raft().Propose(node.Of(b).Context(), controller.Vote{}.Records(id)...), node.Of(b).Raft().Demote(id))
}

// TakeSnapshot saves the metadata of the broker's node in a snapshot.
func (b *Broker) TakeSnapshot() error { return node.Of(b).Raft().TakeSnapshot() }

// HasController reports whether the broker's node knows an active controller.
func (b *Broker) HasController() bool { _, _, ok := node.Of(b).Raft().Leader(); return ok }
