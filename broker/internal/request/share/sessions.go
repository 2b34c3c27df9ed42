package share

import (
	"context"
	"slices"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// Special values of the share session epoch in requests.
const (
	epochOpen  int32 = 0
	epochClose int32 = -1
)

// maxRemembered limits the number of partitions in all sessions. Each takes 20 bytes, and clients
// can name partitions that do not exist.
const maxRemembered = 4 << 20

// About the memory of a session, and of each of its partitions.
const sessionBytes, partitionBytes = 512, 96

// hasMemory reports whether s, which is nil if it is new, may name more partitions. Share sessions
// leave half of the pool to fetch sessions. The caller holds m.mu.
func (m *Manager) hasMemory(s *Session, want []partition.ID) bool {
	fits := func(n int) bool {
		pool := m.cfg.Memory
		return m.memory.Held()+n <= pool.Size()/2 && pool.Used()+n <= pool.Size()
	}
	if s == nil {
		return fits(sessionBytes + len(want)*partitionBytes)
	}
	if len(want) == 0 || fits(len(want)*partitionBytes) {
		return true
	}
	// Acknowledgements name partitions that the session has.
	added := make(map[partition.ID]bool, len(want))
	for _, id := range want {
		if s.parked[id] == nil {
			added[id] = true
		}
	}
	for _, id := range slices.Concat(s.active, s.unparked) {
		delete(added, id)
	}
	return len(added) == 0 || fits(len(added)*partitionBytes)
}

// countMemory updates the lease. The caller holds m.mu.
func (m *Manager) countMemory() {
	m.memory.Resize(len(m.sessions)*sessionBytes + m.remembered*partitionBytes)
}

type sessionKey struct{ group, member string }

// Session is a share session: the partitions that a member reads. Manager.mu guards it.
type Session struct {
	epoch int32 // of the next request
	conn  any   // the connection that opened it
	size  int   // the number of partitions
	// After updateActive, each partition is either in active or in parked: see parking.go.
	active   []partition.ID
	parked   map[partition.ID]*parking
	unparked []partition.ID // since updateActive
	scope    Scope          // of the last request
	current  *Fetch         // nil between requests
}

// OpenSession starts or continues a session for a ShareFetch request, and returns it for Fetch.Begin.
// It returns nil if the request ends the session. acks tells whether the request has
// acknowledgements.
func (m *Manager) OpenSession(
	conn any, group, member string, epoch int32, want, forget []partition.ID, acks bool,
) (*Session, protocol.Code) {
	k := sessionKey{group, member}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[k]
	switch {
	case epoch == epochClose && s == nil:
		return nil, protocol.ShareSessionNotFound
	case epoch == epochClose:
		return nil, protocol.None
	case epoch == epochOpen && acks:
		return nil, protocol.InvalidRequest
	case m.remembered+len(want) > m.rememberedLimit || !m.hasMemory(s, want):
		return nil, protocol.ShareSessionLimitReached
	case epoch == epochOpen:
		if s == nil {
			if len(m.sessions) >= m.cfg.MaxSessions {
				return nil, protocol.ShareSessionLimitReached
			}
			m.sessionCounts[group]++
		} else {
			m.closeSession(s)
		}
		s = &Session{epoch: 1, conn: conn, parked: map[partition.ID]*parking{}}
		m.sessions[k] = s
		if len(m.sessions) < m.cfg.MaxSessions {
			m.signalRoom() // wakes the next member that waits for a session
		}
	case s == nil:
		return nil, protocol.ShareSessionNotFound
	case s.epoch != epoch:
		return nil, protocol.InvalidShareSessionEpoch
	default:
		s.advanceEpoch()
	}
	m.remembered -= s.size
	s.update(want, forget)
	m.remembered += s.size
	m.countMemory()
	return s, protocol.None
}

// closeSession releases the partitions of a session that has ended. The caller holds m.mu.
func (m *Manager) closeSession(s *Session) {
	m.remembered -= s.size
	m.countMemory()
	s.unparkAll()
	*s = Session{parked: map[partition.ID]*parking{}}
}

func (m *Manager) signalRoom() {
	select {
	case m.sessionRoom <- struct{}{}:
	default:
	}
}

// AwaitRoom waits until another session may be possible, but at most for d. It returns false if ctx
// is done.
func (m *Manager) AwaitRoom(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-m.sessionRoom:
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// update adds and removes partitions as a request demands. The request reads all that it names.
func (s *Session) update(want, forget []partition.ID) {
	s.current = nil
	for _, id := range slices.Concat(want, forget) {
		if k := s.parked[id]; k != nil {
			k.unpark()
		}
	}
	s.updateActive()
	s.addPartitions(want)
	s.removePartitions(forget)
	s.size = len(s.active) + len(s.parked)
}

func (s *Session) addPartitions(want []partition.ID) {
	if len(want) == 0 {
		return
	}
	known := make(map[partition.ID]struct{}, len(s.active)+len(want))
	for _, id := range s.active {
		known[id] = struct{}{}
	}
	for _, id := range want {
		if _, ok := known[id]; !ok {
			known[id] = struct{}{}
			s.active = append(s.active, id)
		}
	}
}

func (s *Session) removePartitions(list []partition.ID) {
	if len(list) == 0 {
		return
	}
	gone := make(map[partition.ID]struct{}, len(list))
	for _, id := range list {
		gone[id] = struct{}{}
	}
	// The copy frees the memory of the removed partitions, which no longer count towards the limit.
	s.active = slices.Clone(slices.DeleteFunc(s.active, func(id partition.ID) bool {
		_, ok := gone[id]
		return ok
	}))
}

// passTurns moves the partitions that have had their turn to the end. So of n partitions, one with
// records waits for at most n-1 responses with records, whatever else the client sends. The first
// becomes the last, because it has had the largest share of the response.
func (s *Session) passTurns(parts []Part) {
	var served []partition.ID
	isServed := map[partition.ID]bool{}
	for i := range parts {
		// One that was unparked during the request joins the end in updateActive.
		if p := &parts[i]; len(p.Acquired) > 0 || p.wasAwaited {
			isServed[p.ID] = true
		}
	}
	waiting := s.active[:0]
	for _, id := range s.active {
		if isServed[id] {
			served = append(served, id)
		} else {
			waiting = append(waiting, id)
		}
	}
	if len(served) > 0 {
		s.active = append(append(waiting, served[1:]...), served[0])
	}
}

func (s *Session) advanceEpoch() {
	s.epoch++
	if s.epoch <= 0 {
		s.epoch = 1
	}
}

// ContinueSession checks the session of a ShareAcknowledge request, which cannot open one.
func (m *Manager) ContinueSession(group, member string, epoch int32) protocol.Code {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[sessionKey{group, member}]
	switch {
	case epoch == epochOpen:
		return protocol.InvalidShareSessionEpoch
	case s == nil:
		return protocol.ShareSessionNotFound
	case epoch == epochClose:
	case s.epoch != epoch:
		return protocol.InvalidShareSessionEpoch
	default:
		s.advanceEpoch()
	}
	return protocol.None
}

// EndSession ends a session. The records that the member has acquired become available to other
// members.
func (m *Manager) EndSession(group, member string) { m.endSession(sessionKey{group, member}, nil) }

// Disconnected ends the sessions that were opened on a connection.
func (m *Manager) Disconnected(conn any) {
	var keys []sessionKey
	m.mu.Lock()
	for k, s := range m.sessions {
		if s.conn == conn {
			keys = append(keys, k)
		}
	}
	m.mu.Unlock()
	for _, k := range keys {
		m.endSession(k, conn)
	}
}

// endSession ends a session, unless conn is set and the member has opened a new session on another
// connection. With the last session of a group, endSession also removes the group's share
// partitions from memory, because an administrator may change the offsets of a group without
// members.
func (m *Manager) endSession(k sessionKey, conn any) {
	m.mu.Lock()
	s := m.sessions[k]
	if s == nil || conn != nil && s.conn != conn {
		m.mu.Unlock()
		return
	}
	delete(m.sessions, k)
	m.signalRoom()
	m.closeSession(s)
	m.sessionCounts[k.group]--
	last := m.sessionCounts[k.group] == 0
	if last {
		delete(m.sessionCounts, k.group)
	}
	var held []*sharePartition
	for pk, p := range m.partitions {
		if pk.group == k.group {
			held = append(held, p)
		}
	}
	m.mu.Unlock()
	for _, p := range held {
		p.releaseMember(k.member)
	}
	if last { // unless a new member has joined since
		m.removePartitions(func(p *sharePartition) bool {
			return p.key.group == k.group && m.sessionCounts[k.group] == 0
		})
	}
}
