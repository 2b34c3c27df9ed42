package rpc

import (
	"context"
	"sync"
	"time"
)

// reverseStreams keeps Reverse streams open to nodes that cannot begin streams to this node
// themselves:
//
//   - Controllers that cannot log in to this broker. They use these streams to send the metadata to
//     the broker, and to notice when it ends.
//   - All nodes, while this node starts and has an authorizer or users. It needs the ACLs and the
//     passwords of the cluster, and these are in the metadata that the leader sends.
type reverseStreams struct {
	ctx      context.Context
	cancel   context.CancelFunc
	starting context.Context // until endStart
	endStart context.CancelFunc
	mu       sync.Mutex
	targets  map[string]bool // addresses of these nodes
	running  sync.WaitGroup
}

func newReverseStreams() *reverseStreams {
	v := &reverseStreams{targets: map[string]bool{}}
	v.ctx, v.cancel = context.WithCancel(context.Background())
	v.starting, v.endStart = context.WithCancel(v.ctx)
	return v
}

// streamsPerNode is the number of Reverse streams that are ready for each node. A controller begins
// a few streams at the same time.
const streamsPerNode = 4

// invitePause is the time between two attempts to reach a controller.
const invitePause = 100 * time.Millisecond

// keepOpen keeps streams open to the node at an address, until ctx ends or the node cannot be
// reached. When this node opens its next stream to that address, it calls begin again.
func (v *reverseStreams) keepOpen(ctx context.Context, x *Calls, address string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.targets[address] || ctx.Err() != nil {
		return
	}
	v.targets[address] = true
	v.running.Go(func() {
		var all sync.WaitGroup
		select {
		case <-x.clusterKnown: // before that, this node may only call other nodes
			for range streamsPerNode {
				all.Go(func() { x.keepReverseStream(ctx, address) })
			}
		case <-ctx.Done():
		}
		all.Wait()
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.targets, address)
	})
}

// keepReverseStream keeps one Reverse stream ready. It returns when the node was not reached in
// several attempts in a row.
func (x *Calls) keepReverseStream(ctx context.Context, address string) {
	for failures := 0; failures < 10 && ctx.Err() == nil; {
		if err := x.hub.Invite(ctx, address); err == nil {
			failures = 0
			continue
		}
		failures++
		select {
		case <-time.After(invitePause):
		case <-ctx.Done():
			return
		}
	}
}

func (v *reverseStreams) close() {
	v.mu.Lock()
	v.cancel()
	v.mu.Unlock() // keepOpen starts nothing from now on
	v.running.Wait()
}
