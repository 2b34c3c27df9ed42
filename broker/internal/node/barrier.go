package node

import (
	"context"
	"errors"
	"slices"

	"weir/controller"
	"weir/internal/report/barrier"
)

// AwaitMetadata is the barrier for nodes in this process. nodes may return others at each call.
func AwaitMetadata(ctx context.Context, nodes func() []*Node) error {
	return barrier.Await(ctx, inProcess(nodes))
}

// AwaitApplied is AwaitMetadata for the newest metadata that one of the nodes has. It needs no controller,
// so it also returns while the voters cannot reach each other.
func AwaitApplied(ctx context.Context, nodes func() []*Node) error {
	return barrier.Await(ctx, withoutElection{nodes})
}

type withoutElection struct{ inProcess }

func (c withoutElection) Committed(context.Context) (int64, error) {
	_, newest := c.running()
	return newest.Offset, nil
}

// inProcess implements barrier.Cluster.
type inProcess func() []*Node

// running returns the nodes that have not stopped, and the newest image that one of them has applied.
func (nodes inProcess) running() (running []*Node, newest *controller.Image) {
	newest = controller.NewImage()
	for _, n := range nodes() {
		if n.ctx.Err() != nil {
			continue
		}
		running = append(running, n)
		if img := n.Raft().Applied(); img.Offset > newest.Offset {
			newest = img
		}
	}
	return running, newest
}

// Committed waits for an election only if most voters are running.
func (nodes inProcess) Committed(context.Context) (int64, error) {
	running, _ := nodes.running()
	hasMajority := func(n *Node) bool {
		voters, present := n.Quorum().Voters(), 0
		for _, other := range running {
			if voters[other.nodeID] {
				present++
			}
		}
		return 2*present > len(voters)
	}
	if !slices.ContainsFunc(running, func(n *Node) bool { return n.Raft().Serving() }) &&
		slices.ContainsFunc(running, hasMajority) {
		return 0, errors.New("the cluster has no active controller")
	}
	_, newest := nodes.running() // only now, because a new controller applies the log before it serves
	return newest.Offset, nil
}

func (nodes inProcess) Published(context.Context) (map[int32]int64, error) {
	running, newest := nodes.running()
	published := map[int32]int64{}
	for _, n := range running {
		// A node that is only a controller cannot be fenced, but notices that it is cut off.
		if b := newest.Broker(n.nodeID); b != nil && !b.Fenced || b == nil && !n.cluster.outdated.Load() {
			published[n.nodeID] = n.Raft().Image().Offset
		}
	}
	return published, nil
}
