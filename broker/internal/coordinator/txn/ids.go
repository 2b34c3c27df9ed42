package txn

import (
	"slices"

	"weir/broker/internal/coordinator"
)

// AllocateIDs is the Request of a Send that asks the cluster for producer ids. It names no broker,
// and its response is an IDs.
type AllocateIDs struct{}

// IDs is a block of Count producer ids from First on. No other coordinator gets the same ids.
type IDs struct{ First, Count int64 }

// idsKey is the Key of that Send.
type idsKey struct{}

// producerIDs holds the producer ids that the machine may assign. They are soft state: unused ids
// are lost after a restart, which does no harm.
type producerIDs struct {
	blocks    []IDs
	size      int64 // size of the last block
	requested bool
	waiting   []waiter
}

// waiter is a request that waits for a producer id.
type waiter struct {
	deadline int64
	retry    func(s *step) // runs the request again
}

// idWaitMs is the longest time that a request waits. Kafka does not wait: its client must try
// again.
const idWaitMs = 5000

// takeID returns a producer id. It asks for another block before the current one is used up.
func (s *step) takeID() (id int64, ok bool) {
	p := &s.machine.ids
	p.blocks = slices.DeleteFunc(p.blocks, func(b IDs) bool { return b.First < s.machine.cfg.RecoveredProducerID })
	left := int64(0)
	for i := range p.blocks {
		left += p.blocks[i].Count
	}
	if left > 0 {
		b := &p.blocks[0]
		id = b.First
		ok = true
		b.First++
		b.Count--
		if b.Count == 0 {
			p.blocks = p.blocks[1:]
		}
		left--
	}
	if left <= p.size/10 && !p.requested {
		p.requested = true
		s.effects.Sends = append(s.effects.Sends, coordinator.Send{
			Key:     idsKey{},
			Node:    -1,
			Request: AllocateIDs{},
		})
	}
	return id, ok
}

// waitForID runs a request again when producer ids have arrived. It returns false if the request
// has already waited for idWaitMs.
func (s *step) waitForID(again func(s *step)) bool {
	if s.lastTry {
		return false
	}
	p := &s.machine.ids
	p.waiting = append(p.waiting, waiter{s.now + idWaitMs, again})
	s.setTimer(timerIDs, p.waiting[0].deadline)
	return true
}

// handleIDs handles a new block of producer ids, or the failure to get one.
func (s *step) handleIDs(answer any, err error) {
	p := &s.machine.ids
	p.requested = false
	if b, ok := answer.(IDs); ok && err == nil && b.Count > 0 && b.First >= 0 {
		p.blocks = append(p.blocks, b)
		p.size = b.Count
	} else {
		for i := range p.waiting {
			p.waiting[i].deadline = s.now
		}
	}
	s.runWaiting()
}

// runWaiting runs the first waiting request again. It runs only one, because the next request may
// use the same transactional id.
func (s *step) runWaiting() {
	p := &s.machine.ids
	if len(p.waiting) == 0 {
		return
	}
	if w := p.waiting[0]; len(p.blocks) > 0 || w.deadline <= s.now {
		p.waiting[0] = waiter{}
		p.waiting = p.waiting[1:]
		s.lastTry = w.deadline <= s.now
		w.retry(s)
	}
	if len(p.waiting) > 0 {
		at := p.waiting[0].deadline
		if len(p.blocks) > 0 {
			at = s.now
		}
		s.setTimer(timerIDs, at)
	}
}
