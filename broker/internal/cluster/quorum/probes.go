package quorum

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/probe"
	"weir/internal/report/reach"
)

// newProber returns a Prober of the addresses that carry the metadata. Its results are only reported.
func (q *Quorum) newProber() *probe.Prober {
	return probe.New(probe.Config{
		NodeID:  q.cfg.NodeID,
		Targets: q.probeTargets,
		Probe:   q.probeNode,
		Warning: "cannot reach a node for the metadata quorum; check that it is running, its listeners, and the firewalls",
		Log:     q.cfg.Log,
	})
}

// callerAlive is how long a node counts as running after its call. A node without a leader calls all
// others several times in it, and a stopped node ceases to be a target before it counts as unreachable.
const callerAlive = 3 * time.Second

// probeTargets returns the nodes that appear to be running. The active controller watches those that
// are fenced nevertheless, and non-voters that have not registered, which may be waiting for the metadata.
func (q *Quorum) probeTargets() (all []probe.Target, watched []int32) {
	leader, _ := q.cfg.Node.LeaderAddress()
	for _, s := range q.cfg.Node.Servers() {
		address, isHeard := q.cfg.Nodes.HeardAt(s.ID)
		if !isHeard {
			address = s.Address
		}
		b := q.cfg.Node.Image().Broker(s.ID)
		isRunning := isHeard || s.ID == leader || b != nil && !b.Fenced || q.calledWithin(s.ID, callerAlive)
		if s.ID == q.cfg.NodeID || !isRunning {
			continue
		}
		all = append(all, probe.Target{ID: s.ID, Address: address})
		if leader == q.cfg.NodeID && (b != nil && b.Fenced || b == nil && !s.Voter) {
			watched = append(watched, s.ID)
		}
	}
	return all, watched
}

// calledWithin reports whether a node has recently asked for this node's status.
func (q *Quorum) calledWithin(id int32, d time.Duration) bool {
	at, ok := q.called.Load(id)
	return ok && time.Since(at.(time.Time)) < d
}

func (q *Quorum) probeNode(ctx context.Context, t probe.Target) error {
	who, err := q.cfg.Calls.WhoIs(ctx, t.Address)
	if err == nil && who.Node != t.ID {
		return fmt.Errorf("%w (node %d)", probe.ErrWrongNode, who.Node)
	}
	return err
}

// probeNow returns whether this node reaches each of some others.
func (q *Quorum) probeNow(ids []int32) map[int32]bool {
	reached := map[int32]bool{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, s := range q.cfg.Node.Servers() {
		if s.ID != q.cfg.NodeID && slices.Contains(ids, s.ID) {
			all.Go(func() {
				err := q.probeNode(q.ctx, probe.Target{ID: s.ID, Address: q.cfg.Nodes.Address(s.ID)})
				mu.Lock()
				defer mu.Unlock()
				reached[s.ID] = err == nil
			})
		}
	}
	all.Wait()
	return reached
}

// ProbeNodes probes the nodes to which calls have failed, until the broker stops.
func (q *Quorum) ProbeNodes() { q.prober.Run(q.ctx) }

// Unreachable returns the running nodes to which this one cannot open streams.
func (q *Quorum) Unreachable() []reach.Failure { return q.prober.Report().Failures }

// IsAbsent reports whether a member is out of service, or has stopped asking this node for its status.
func (q *Quorum) IsAbsent(id int32) bool {
	b := q.cfg.Node.Image().Broker(id)
	return b != nil && b.Fenced || !q.calledWithin(id, q.cfg.Settings.Duration("broker.session.timeout.ms")/3)
}
