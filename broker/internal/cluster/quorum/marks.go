package quorum

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
)

// Marks are those that a node's data directories had at its start, until the metadata is known to have them.
// They are safe for concurrent use.
type Marks struct {
	list atomic.Pointer[[]controller.Mark]
}

// Get returns the marks, which the caller must not change.
func (m *Marks) Get() []controller.Mark {
	if list := m.list.Load(); list != nil {
		return *list
	}
	return nil
}

// Set replaces the marks.
func (m *Marks) Set(list []controller.Mark) { m.list.Store(&list) }

// Settle drops the marks of a running survivor, whose logs the recovery has taken into account. A stopped one
// has marks only if the command was interrupted.
func (m *Marks) Settle(r Recovery, node int32) {
	m.Set(slices.DeleteFunc(slices.Clone(m.Get()), func(mark controller.Mark) bool {
		return slices.Contains(r.Marks[node], mark) && !slices.Contains(r.Stopped, node)
	}))
}

// AskPeers returns what the nodes at some addresses know to be committed. It omits those that do not respond.
func AskPeers(ctx context.Context, calls *rpc.Calls, addresses []string) (peers []raft.Peer) {
	ctx, cancel := handshake.WithTimeout(ctx, statusTimeout)
	defer cancel()
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	responses := make([]statusResponse, len(addresses))
	var all sync.WaitGroup
	for i, address := range addresses {
		all.Go(func() { _ = calls.Call(ctx, address, rpc.Status, statusQuestion{Marks: true}, &responses[i]) })
	}
	all.Wait()
	for _, r := range responses {
		if r.Peer != nil {
			peers = append(peers, *r.Peer)
		}
	}
	return peers
}
