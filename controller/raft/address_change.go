package raft

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// When a follower has confirmed entries or has a newer term, the library reads its record without the lock. That is a
// data race with a change of the follower's address (hashicorp/raft#681), so the two take turns:
//
//  1. Once the configuration has the new address, a response from the old one counts as lost.
//  2. The library replaces the record only after it has processed the last response that did count.

// updatingPeer is what the library logs between those two steps. It has no callback.
const updatingPeer = "updating peer"

// maxProcessing limits step 2, because a follower's goroutine that ends sends no further request.
const maxProcessing = 500 * time.Millisecond

var errMoved = errors.New("the address of the node has changed")

// confirmations tracks the responses that the library may still be processing.
type confirmations struct {
	pending sync.Map // by raft.ServerID: a chan struct{} that end closes
}

// begin must precede the comparison of the addresses, so that either that or await sees the other side.
func (c *confirmations) begin(id raft.ServerID) { c.pending.LoadOrStore(id, make(chan struct{})) }

func (c *confirmations) end(id raft.ServerID) {
	if processed, ok := c.pending.LoadAndDelete(id); ok {
		close(processed.(chan struct{}))
	}
}

func (c *confirmations) await(id raft.ServerID) {
	if processed, ok := c.pending.Load(id); ok {
		select {
		case <-processed.(chan struct{}):
		case <-time.After(maxProcessing):
		}
	}
}

// addressChanges is a logger that implements step 2.
type addressChanges struct {
	hclog.Logger
	confirmations *confirmations
}

func (l addressChanges) Info(msg string, args ...any) {
	for _, arg := range args {
		if id, ok := arg.(raft.ServerID); ok && msg == updatingPeer {
			l.confirmations.await(id)
		}
	}
}

// confirm implements step 1.
func (n *Node) confirm(id raft.ServerID, at raft.ServerAddress) error {
	n.confirmations.begin(id)
	if now := configuredAddress(n.raft, id); now != at && now != "" {
		n.confirmations.end(id)
		return errMoved
	}
	return nil
}
