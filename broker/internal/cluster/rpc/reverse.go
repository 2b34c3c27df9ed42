package rpc

import (
	"context"
	"sync"
	"time"

	"weir/protocol"
)

// reverseStreams keeps Reverse streams open to nodes that cannot begin streams to this node
// themselves:
//
//   - Controllers that cannot log in to this broker. They use these streams to send the metadata to
//     the broker, and to notice when it ends.
//   - All controllers, while this node starts. Until it has registered, they do not know that its
//     listener is plaintext.
//   - All nodes, while this node starts and is secured or has an authorizer. It needs the ACLs and the
//     passwords of the cluster, and these are in the metadata that the leader sends.
type reverseStreams struct {
	ctx      context.Context
	cancel   context.CancelFunc
	starting context.Context // until endStart
	endStart context.CancelFunc
	mu       sync.Mutex
	targets  map[string]*target // by address
	running  sync.WaitGroup
}

// target is a process for which streams are kept.
type target struct {
	incarnation protocol.UUID
	ctx         context.Context
	cancel      context.CancelFunc
	keepers     int // goroutines, each with one stream
	reachedAt   time.Time
}

func newReverseStreams() *reverseStreams {
	v := &reverseStreams{targets: map[string]*target{}}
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
// reached. It is called whenever that node has responded, and replaces the streams that were given up.
func (v *reverseStreams) keepOpen(ctx context.Context, x *Calls, address string, incarnation protocol.UUID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	t := v.targets[address]
	if t != nil && t.incarnation != incarnation {
		t.cancel() // after a power failure, its streams would look ready until a keep-alive probe
	}
	if t == nil || t.ctx.Err() != nil {
		t = &target{incarnation: incarnation}
		t.ctx, t.cancel = context.WithCancel(ctx)
		v.targets[address] = t
	}
	for t.reachedAt = time.Now(); t.keepers < streamsPerNode; t.keepers++ {
		v.running.Go(func() {
			select {
			case <-x.clusterKnown: // before that, this node may only call other nodes
			case <-t.ctx.Done():
			}
			for isKept := true; isKept; {
				isKept = v.keepsTrying(t, address, x.keepReverseStream(t.ctx, address))
			}
		})
	}
}

// keepsTrying reports whether the node at an address has responded since a time. Otherwise its caller
// no longer counts as a keeper. Both happen under one lock, because keepOpen may not be called again.
func (v *reverseStreams) keepsTrying(t *target, address string, since time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if t.ctx.Err() == nil && t.reachedAt.After(since) {
		return true
	}
	if t.keepers--; t.keepers == 0 && v.targets[address] == t {
		t.cancel()
		delete(v.targets, address)
	}
	return false
}

// keepReverseStream keeps one Reverse stream ready. When the node was not reached in several attempts
// in a row, it returns the time of the first failure.
func (x *Calls) keepReverseStream(ctx context.Context, address string) (failedAt time.Time) {
	for failures := 0; failures < 10 && ctx.Err() == nil; {
		if err := x.hub.Invite(ctx, address); err == nil {
			failures = 0
			continue
		}
		if failures++; failures == 1 {
			failedAt = time.Now()
		}
		select {
		case <-time.After(invitePause):
		case <-ctx.Done():
		}
	}
	return failedAt
}

func (v *reverseStreams) close() {
	v.mu.Lock()
	v.cancel()
	v.mu.Unlock() // keepOpen starts nothing from now on
	v.running.Wait()
}
