package node

import (
	"sync"
	"sync/atomic"

	"weir/controller"
	"weir/controller/raft"
)

// Peers has the addresses at which the brokers of a Cluster listen for each other. A broker adds
// its address before it is ready, because brokers that start again need a majority to become ready.
type Peers struct {
	mu        sync.Mutex
	addresses map[string]string // the latest address for each node id
	Running   func() []Handle   // the brokers that have started, by node id
	// Starting is set while several brokers start together. CompleteStart must follow.
	Starting atomic.Bool
}

// Running returns the nodes of the brokers that have started, by node id.
func Running(p *Peers) (nodes []*Node) {
	for _, h := range p.Running() {
		nodes = append(nodes, Of(h))
	}
	return nodes
}

// withPeers returns all running brokers of the Cluster that n belongs to, or only n.
func (n *Node) withPeers() []*Node {
	if n.cfg.Peers == nil {
		return []*Node{n}
	}
	return Running(n.cfg.Peers)
}

func (p *Peers) isStarting() bool { return p != nil && p.Starting.Load() }

func (p *Peers) addAddress(nodeID, address string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addresses == nil {
		p.addresses = map[string]string{}
	}
	p.addresses[nodeID] = address
}

// otherAddresses returns the addresses of the other brokers.
func (p *Peers) otherAddresses(nodeID string) (others []string) {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, address := range p.addresses {
		if id != nodeID {
			others = append(others, address)
		}
	}
	return others
}

// KnowsAll reports whether n knows that these brokers are in service. Earlier processes of the same
// brokers do not count.
func (n *Node) KnowsAll(all []*Node) bool {
	img := n.cluster.raft.Image()
	eligible := 0
	for _, other := range all {
		if r := img.Broker(other.nodeID); r == nil || r.Fenced || r.Incarnation != other.incarnation {
			return false
		}
		if other.settings.HasRole("controller") && img.Vote(other.nodeID).State != controller.VoteRemoved {
			eligible++
		}
	}
	eligible = min(eligible, raft.MaxVoters)
	return len(n.cluster.quorum.Voters()) >= eligible-1+eligible%2 // an even number gets one vote less
}
