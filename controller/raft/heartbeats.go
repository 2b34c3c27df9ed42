package raft

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// The library handles a heartbeat outside its main goroutine, so that a follower with a slow disk keeps
// its leader. It also changes the term and the role there, without a lock (hashicorp/raft#695). A deposed
// leader could then append entries in its successor's term, and a term could fall. The invariants:
//
//  1. Only the main goroutine changes the term or ends a leadership. A heartbeat bypasses it only on a
//     follower that is in the heartbeat's term already.
//  2. The term does not begin to rise while such a heartbeat is handled.
//  3. A lower term is never stored: see checkedStable.

// termGate is the highest term that Raft has begun to store.
type termGate struct {
	mu   sync.RWMutex // held for reading while a heartbeat bypasses the main goroutine
	term atomic.Uint64
}

// raise waits for the heartbeats of the previous term. None of them waits for the disk.
func (g *termGate) raise(term uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.term.Store(term)
}

// bypass calls handle if a heartbeat of a term need not wait for the main goroutine.
func (n *Node) bypass(term uint64, handle func()) bool {
	n.term.mu.RLock()
	defer n.term.mu.RUnlock()
	if !n.log.running.Load() || term != n.term.term.Load() || term != n.raft.CurrentTerm() ||
		n.raft.State() != raft.Follower {
		return false
	}
	handle()
	return true
}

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
	n := t.node
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		q, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if ok {
			if old := n.heard.latest.Load(); old == nil || q.Term > old.term {
				n.heard.latest.CompareAndSwap(old, &leaderInTerm{q.Term, raft.ServerID(q.ID), t.DecodePeer(q.Addr)})
			}
		}
		if !ok || !n.bypass(q.Term, func() { handle(rpc) }) {
			rpc.RespChan <- n.askRaft(rpc)
		}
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
