package testbed

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"weir/broker"
	"weir/broker/datadir"
	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/node"
	"weir/controller"
)

// LosePower is like Kill, but the next start finds what a power failure would have left.
func LosePower(c *broker.Cluster, id int32) error {
	b := c.Broker(id)
	errs := []error{Kill(c, id)}
	for _, d := range node.Of(b).Config().Settings.LogDirs() {
		errs = append(errs, os.RemoveAll(filepath.Join(d, ".weir_running")))
	}
	return errors.Join(errs...)
}

// Kill closes a broker as if its process had been killed, as far as that is possible within one
// process: it tells neither the other brokers nor its own next start.
func Kill(c *broker.Cluster, id int32) error {
	b := c.Broker(id)
	if b == nil {
		return nil
	}
	node.Of(b).Abandon()
	errs := []error{c.Stop(id)}
	for _, d := range node.Of(b).Config().Settings.LogDirs() {
		errs = append(errs, os.RemoveAll(filepath.Join(d, datadir.CleanStopName)))
	}
	return errors.Join(errs...)
}

// Node is one run of a broker, with operations that no request offers.
type Node struct{ *node.Node }

// NodeOf returns the latest run of a broker.
func NodeOf(b *broker.Broker) Node { return Node{node.Of(b)} }

// Retired reports whether the broker's node had a vote and lost it.
func (n Node) Retired() bool { return n.Raft().Retired() }

// Finalize writes a feature's level into the metadata, even one that this binary does not serve.
func (n Node) Finalize(ctx context.Context, name string, level int16) error {
	return n.Raft().Propose(ctx, &controller.FeatureLevelRecord{Name: name, Level: level})
}

// AdmitSilent lets a node in that does not say which features it serves, and returns its id.
func (n Node) AdmitSilent(address string) int32 {
	return n.Quorum().Admit(quorum.Presence{Node: -1, Address: address, Empty: true, Features: controller.SupportedFeatures}).Node
}

// MayFound reports whether a node that was told of another one may found a cluster.
func (n Node) MayFound(ctx context.Context, other string) bool {
	return bootstrap.MayFound(ctx, &bootstrap.Config{Calls: n.Calls(), Log: n.Log(), Now: n.Config().Now}, []string{other})
}

// Attend makes the broker's node tell the leader that it is there, and whether it is ready for a
// vote. It returns false where the node has to say so again soon.
func (n Node) Attend() bool {
	return n.Quorum().AttendOnce(n.Context()) >= time.Second
}

// Elect makes another voter the leader.
func (n Node) Elect(id int32) error { return n.Raft().Elect(n.Context(), id) }

// Heartbeat sends a heartbeat and returns whether the broker is still registered.
func (n Node) Heartbeat() bool { return n.Registration().Beat(n.Context()) }

// Vote returns the last decision about a node's vote that the broker knows.
func (n Node) Vote(id int32) controller.VoteState { return n.Raft().Image().Vote(id).State }

// DemoteAsEarlierVersion takes a vote like a controller that records no decisions.
func (n Node) DemoteAsEarlierVersion(id int32) error {
	return n.Quorum().Exclusively(func() error {
		return errors.Join(n.Raft().Propose(n.Context(), controller.Vote{}.Records(id)...), n.Raft().Demote(id))
	})
}

// TakeSnapshot saves the metadata of the broker's node in a snapshot.
func (n Node) TakeSnapshot() error { return n.Raft().TakeSnapshot() }

// HasController reports whether the broker's node knows an active controller.
func (n Node) HasController() bool { _, _, ok := n.Raft().Leader(); return ok }

// Image returns the broker's copy of the metadata.
func (n Node) Image() *controller.Image { return n.Raft().Image() }
