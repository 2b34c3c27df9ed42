package raft

import (
	"sync"

	"weir/controller"
	"weir/protocol"
)

// WasDeleted reports whether this node has applied the deletion of a topic since its start. That
// includes the log after its own snapshot, which every start applies again, and what a leader's
// snapshot no longer has. A result of false proves nothing.
func (n *Node) WasDeleted(topic protocol.UUID) bool {
	d := &n.machine.deleted
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ids[topic]
}

// maxDeleted bounds the memory of deletedTopics. The first deletions are kept, as a broker asks for
// those that it missed before its start.
const maxDeleted = 1 << 16

// deletedTopics are the ids of the topics that committed metadata has deleted.
type deletedTopics struct {
	mu  sync.Mutex
	ids map[protocol.UUID]bool
}

func (d *deletedTopics) add(topics []*controller.Topic) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, t := range topics {
		if d.ids == nil {
			d.ids = map[protocol.UUID]bool{}
		}
		if len(d.ids) < maxDeleted {
			d.ids[t.ID] = true
		}
	}
}
