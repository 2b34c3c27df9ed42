package rpc

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/protocol"
)

// copies tells nodes apart from processes that run on copies of their data. A process is a copy if another
// one with its node id responds at the address that the quorum has for that id.
//
//  1. Nothing waits for a process that this node has met at that address, or if nothing listened there at
//     the last attempt. That covers failovers and restarts.
//  2. Any other process waits for one check. Later checks run in the background.
//  3. Silence admits the process, because the node may have moved.
type copies struct {
	mu        sync.Mutex
	addressOf func(node int32) string // nil until this node runs Raft
	residents map[string]resident     // by address
	verdicts  map[claim]*verdict
}

// resident is what the last attempt to open a stream has found at an address.
type resident struct {
	incarnation protocol.UUID
	isVacant    bool
}

// claim is a process and its node's address. A verdict lapses when the quorum changes the address.
type claim struct {
	incarnation protocol.UUID
	address     string
}

type verdict struct {
	decided   chan struct{} // closed after the first check
	isCopy    bool
	checkedAt time.Time
	provenAt  time.Time // when the original last responded
}

const (
	originalTimeout = 600 * time.Millisecond
	recheckAfter    = 5 * time.Second
	originalAbsence = time.Minute // for which a copy stays rejected, so that its original can restart
	maxResidents    = 4096        // beyond it they are forgotten, and learned again
)

// RejectCopies makes this node reject the streams and calls of copies. addressOf returns the address that
// the quorum has for a node, or "".
func (x *Calls) RejectCopies(addressOf func(node int32) string) {
	x.copies.mu.Lock()
	defer x.copies.mu.Unlock()
	x.copies.addressOf, x.copies.verdicts = addressOf, map[claim]*verdict{}
}

// IsCopy reports whether a process claims the id of a node that runs elsewhere. It may wait for that node.
func (x *Calls) IsCopy(node int32, incarnation protocol.UUID) bool {
	for {
		isCopy, pending := x.judge(node, incarnation)
		if pending == nil {
			return isCopy
		}
		<-pending
	}
}

// MayBeCopy is like IsCopy, but returns true instead of waiting.
func (x *Calls) MayBeCopy(node int32, incarnation protocol.UUID) bool {
	isCopy, pending := x.judge(node, incarnation)
	return isCopy || pending != nil
}

func (x *Calls) judge(node int32, incarnation protocol.UUID) (isCopy bool, pending <-chan struct{}) {
	c := &x.copies
	c.mu.Lock()
	addressOf := c.addressOf
	c.mu.Unlock()
	if addressOf == nil {
		return false, nil
	}
	if _, self, _ := x.Cluster(); node == self {
		return incarnation != x.incarnation, nil
	}
	key := claim{incarnation, addressOf(node)}
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.residents[key.address]
	if key.address == "" || found.incarnation == incarnation {
		return false, nil
	}
	v := c.verdicts[key]
	if v == nil && found.isVacant {
		return false, nil
	}
	isFirst := v == nil
	if isFirst {
		maps.DeleteFunc(c.verdicts, func(_ claim, v *verdict) bool { return time.Since(v.checkedAt) > originalAbsence })
		v = &verdict{decided: make(chan struct{})}
		c.verdicts[key] = v
	}
	if time.Since(v.checkedAt) > recheckAfter {
		v.checkedAt = time.Now()
		go func() {
			if x.checkClaim(x.reverse.ctx, node, key, v); isFirst {
				close(v.decided)
			}
		}()
	}
	select {
	case <-v.decided:
		return v.isCopy, nil
	default:
		return false, v.decided
	}
}

func (x *Calls) checkClaim(ctx context.Context, node int32, key claim, v *verdict) {
	ctx, cancel := handshake.WithTimeout(ctx, originalTimeout)
	defer cancel()
	who, err := x.WhoIs(ctx, key.address)
	x.copies.mu.Lock()
	defer x.copies.mu.Unlock()
	// A process that a recovery has left out no longer holds its id.
	if err == nil && who.Node == node && who.Incarnation != key.incarnation && who.Generation == x.Generation() {
		v.provenAt = time.Now()
	}
	v.isCopy = time.Since(v.provenAt) < originalAbsence
}

// noteResident remembers the result of opening a stream.
func (c *copies) noteResident(address string, who stream.Identity, err error) {
	if err != nil && !syserr.IsRefused(err) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.residents == nil || len(c.residents) >= maxResidents {
		c.residents = map[string]resident{}
	}
	c.residents[address] = resident{who.Incarnation, err != nil}
}

func (x *Calls) rejectCopy(from stream.Identity) error {
	if x.IsCopy(from.Node, from.Incarnation) {
		return fmt.Errorf("another process already runs as node %d: stop this copy, or make it a separate cluster "+
			`with "weir cluster recover --restore --new-cluster"`, from.Node)
	}
	return nil
}

// admitStream leaves calls to admitCall. A watch has no effect.
func (x *Calls) admitStream(kind stream.Kind, from stream.Identity) error {
	if kind == stream.Call || kind == stream.Watch {
		return nil
	}
	if kind == stream.Raft {
		if err := x.checkOriginWhenKnown(from); err != nil {
			return err
		}
	}
	return x.rejectCopy(from)
}

// admitCall lets a copy reach the active controller, which tells it to exit. But a copy that was recovered
// would ask this node to follow it.
func (x *Calls) admitCall(kind Kind, from stream.Identity) error {
	if (kind == Presence || kind == Status) && !from.Generation.IsAfter(x.Generation()) {
		return nil
	}
	return x.rejectCopy(from)
}
