package share

import (
	"cmp"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// A session parks at the share partitions that have no records for it, and its requests skip them.
// A parked session acts as a request that waits without a timeout. Invariants:
//
//  1. Whatever may make records available calls wakeWaiter, which unparks all sessions if there are
//     records or an error. So does fence.
//  2. No session is parked while a request is woken, because wakeWaiter then does nothing.
//  3. Unparking wakes no request. It puts the waiting ones into the queue of the share partition,
//     which wakes one at a time.
//  4. Only the latest request of a session parks it, and only at partitions that it may read. A
//     request with another Scope unparks it everywhere.

// parking is a session that is parked at a share partition. Manager.mu guards it.
type parking struct {
	session *Session
	id      partition.ID
	isOver  bool
}

// Scope is all that decides whether a member may read a partition, and with which configs.
type Scope struct {
	MetadataOffset  int64 // stands for topics, ACLs and configs
	Principal, Host string
}

// unpark makes the next request read the partition. The caller holds Manager.mu.
func (k *parking) unpark() {
	if !k.isOver {
		k.isOver = true
		k.session.unparked = append(k.session.unparked, k.id)
	}
}

// unparkAll does so for all partitions. The caller holds Manager.mu.
func (s *Session) unparkAll() {
	for _, k := range s.parked {
		k.unpark()
	}
}

// updateActive applies the parking since its last call to s.active. A partition that was unparked
// again keeps its place, because it still waits for its turn. The caller holds Manager.mu.
func (s *Session) updateActive() {
	if len(s.parked) == 0 {
		return
	}
	s.active = slices.DeleteFunc(s.active, func(id partition.ID) bool {
		k := s.parked[id]
		if k != nil && k.isOver {
			delete(s.parked, id)
		}
		return k != nil && !k.isOver
	})
	for _, id := range s.unparked {
		if k := s.parked[id]; k != nil && k.isOver { // the session may have parked there again
			delete(s.parked, id)
			s.active = append(s.active, id)
		}
	}
	s.unparked = s.unparked[:0]
}

// Begin makes f the current request of a session, which may be nil, and returns the partitions to
// read. Unless all is set, it omits those that are known to have no records. End must follow.
func (f *Fetch) Begin(s *Session, scope Scope, all bool) []partition.ID {
	if s == nil {
		return nil
	}
	m := f.Manager
	m.mu.Lock()
	defer m.mu.Unlock()
	if all || scope != s.scope {
		s.scope = scope
		s.unparkAll()
	}
	s.updateActive()
	m.requests++
	s.current, f.session, f.arrival, f.skipped = f, s, m.requests, len(s.parked)
	return slices.Clone(s.active)
}

// Size returns the number of partitions of the request, including those that Begin has omitted.
func (f *Fetch) Size() int { return len(f.Parts) + f.skipped }

// OnlyTopic returns the topic of the request, or false unless its session has exactly one.
func (f *Fetch) OnlyTopic() (topic protocol.UUID, ok bool) {
	topics := map[protocol.UUID]struct{}{}
	for i := range f.Parts {
		topic = f.Parts[i].ID.Topic
		topics[topic] = struct{}{}
	}
	if f.skipped > 0 {
		f.Manager.mu.Lock()
		defer f.Manager.mu.Unlock()
		for id := range f.session.parked {
			topic = id.Topic
			topics[topic] = struct{}{}
		}
	}
	return topic, len(topics) == 1
}

// addUnparked adds the partitions to f.Parts at which the session was unparked during the request.
// If isWaiting is set, later ones have f in their queue.
func (f *Fetch) addUnparked(isWaiting bool) {
	if f.session == nil {
		return
	}
	f.Manager.mu.Lock()
	defer f.Manager.mu.Unlock()
	for _, s := range f.unparked {
		f.Parts = append(f.Parts, Part{ID: s.key.id, Omit: true, partition: s})
	}
	f.skipped -= len(f.unparked)
	f.unparked, f.isWaiting = nil, isWaiting
}

// End parks the session at the partitions in which the request has found nothing, and moves those
// that have had their turn behind the others.
func (f *Fetch) End() {
	if f.session == nil {
		return
	}
	for i := range f.Parts {
		if p := &f.Parts[i]; p.partition != nil && p.Code == protocol.None && len(p.Acquired) == 0 {
			p.partition.park(f)
		}
	}
	f.Manager.mu.Lock()
	defer f.Manager.mu.Unlock()
	if f.session.current == f {
		f.session.current = nil
		f.session.passTurns(f.Parts)
	}
}

// park parks the session of f. If there are records, wakeWaiter undoes that immediately.
func (s *sharePartition) park(f *Fetch) {
	s.mu.Lock()
	s.manager.mu.Lock()
	ok := f.session.current == f && s.state != nil && s.fenceCode == protocol.None && s.woken == nil
	if ok {
		if len(s.parked) == cap(s.parked) { // sessions unpark without locking their partitions
			s.parked = slices.DeleteFunc(s.parked, func(k *parking) bool { return k.isOver })
			s.parked = slices.Grow(s.parked, len(s.parked))
		}
		k := &parking{session: f.session, id: s.key.id}
		f.session.parked[k.id] = k
		s.parked = append(s.parked, k)
	}
	s.manager.mu.Unlock()
	s.mu.Unlock()
	if ok {
		s.wakeWaiter()
	}
}

// unparkSessions unparks all sessions, and queues their waiting requests. The caller holds s.mu.
func (s *sharePartition) unparkSessions() {
	if len(s.parked) == 0 {
		return
	}
	s.manager.mu.Lock()
	for _, k := range s.parked {
		if f := k.session.current; f != nil && !k.isOver {
			if f.unparked = append(f.unparked, s); f.isWaiting {
				s.waiters = append(s.waiters, f)
			}
		}
		k.unpark()
	}
	s.manager.mu.Unlock()
	clear(s.parked)
	s.parked = s.parked[:0]
	slices.SortFunc(s.waiters, func(a, b *Fetch) int { return cmp.Compare(a.arrival, b.arrival) })
}
