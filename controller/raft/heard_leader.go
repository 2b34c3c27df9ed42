package raft

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// heardLeader is the sender of the heartbeat with the highest term. Raft accepts a new leader only
// after it has saved the term. A node whose disk hangs needs to know the leader without that, or
// its broker could not report the hang. Only the leader of a term sends heartbeats in it.
type heardLeader struct {
	latest atomic.Pointer[leaderInTerm]
}

type leaderInTerm struct {
	term    uint64
	id      raft.ServerID
	address raft.ServerAddress
}

// SetHeartbeatHandler notes the sender of each heartbeat before Raft handles it.
func (t transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	heard := &t.node.heard.latest
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
			if old := heard.Load(); old == nil || q.Term > old.term {
				heard.CompareAndSwap(old, &leaderInTerm{q.Term, raft.ServerID(q.ID), t.DecodePeer(q.Addr)})
			}
		}
		handle(rpc)
	})
}

// leaderWithID returns the leader of the latest term that this node has heard of.
func (n *Node) leaderWithID() (raft.ServerAddress, raft.ServerID) {
	if l := n.heard.latest.Load(); l != nil && l.term > n.raft.CurrentTerm() {
		return l.address, l.id
	}
	return n.raft.LeaderWithID()
}

// HasPeers reports whether the quorum has other nodes.
func (n *Node) HasPeers() bool { return len(configuredServers(n.raft)) > 1 }

// Applied returns the newest image, which subscribers and requests may not have yet.
func (n *Node) Applied() *controller.Image { return n.machine.image.Load() }

// Unpublished reports whether subscribers have yet to take an image that Raft has applied.
func (n *Node) Unpublished() bool { return n.Image().Offset < n.Applied().Offset }
