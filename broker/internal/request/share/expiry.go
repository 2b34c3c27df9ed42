package share

import (
	"slices"

	"weir/broker/internal/request/share/inflight"
)

// expiry is a change that took effect in this broker before the share coordinator has stored it:
// acquisition locks have ended, or records were archived.
//
// A member may acquire and acknowledge the same records meanwhile. The coordinator must store that
// acknowledgement later than the expiry, which it may get late, for example after an election.
// Otherwise the next leader would deliver accepted records again.
type expiry struct {
	change *inflight.Change
	next   []func() // writes of later changes of the same records
}

// addExpiry remembers a change until writeExpiry has stored it. The caller holds the lock of s,
// since before the change took effect.
func (s *sharePartition) addExpiry(c *inflight.Change) *expiry {
	e := &expiry{change: c}
	if len(c.Batches) > 0 {
		s.expired = append(s.expired, e)
	}
	return e
}

// writeExpiry writes a change to the share coordinator, and wakes a waiting request. The records in
// dead then go to the dead-letter topic.
func (s *sharePartition) writeExpiry(e *expiry, dead []inflight.Batch) {
	if len(e.change.Batches) > 0 {
		s.sendExpiry(e, dead)
	}
	s.wakeWaiter()
}

// sendExpiry sends the change when the earlier ones of the same records are stored.
func (s *sharePartition) sendExpiry(e *expiry, dead []inflight.Batch) {
	s.mu.Lock()
	earlier := s.expired[:slices.Index(s.expired, e)]
	if i := slices.IndexFunc(earlier, e.overlaps); i >= 0 {
		earlier[i].next = append(earlier[i].next, func() { s.sendExpiry(e, dead) })
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	s.sendState(e.change, func(*inflight.Refusal) {
		s.mu.Lock()
		s.state.AdvanceStart()
		s.expired = slices.DeleteFunc(s.expired, func(x *expiry) bool { return x == e })
		next := e.next
		s.mu.Unlock()
		for _, write := range next {
			write()
		}
		s.copyDeadLetters(dead)
		s.wakeWaiter()
	})
}

// waitForExpiry calls write later if an expiry of the same records is not stored yet. Otherwise it
// returns false.
func (s *sharePartition) waitForExpiry(c *inflight.Change, write func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	later := &expiry{change: c}
	i := slices.IndexFunc(s.expired, later.overlaps)
	if i >= 0 {
		s.expired[i].next = append(s.expired[i].next, write)
	}
	return i >= 0
}

// overlaps reports whether two changes have records in common.
func (e *expiry) overlaps(other *expiry) bool {
	return slices.ContainsFunc(e.change.Batches, func(a inflight.Batch) bool {
		return slices.ContainsFunc(other.change.Batches, func(b inflight.Batch) bool {
			return a.First <= b.Last && b.First <= a.Last
		})
	})
}
