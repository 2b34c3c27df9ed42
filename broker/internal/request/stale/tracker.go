package stale

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// maxEntries limits each table, and a memory limit lowers that. A full table forgets, which only lets stale
// offsets pass.
const maxEntries = 100_000

// Partition is identified by name, because a reset can change a topic's id.
type Partition struct {
	Topic string
	Index int32
}

// Log describes a partition at a reset.
type Log struct {
	OldEnd    int64
	Unchanged int64 // the records below this offset are also in the new log
	NewEnd    int64 // when the reset has loaded the fixtures
	OldEpoch  int32 // leader epochs below it belong to the unchanged records
}

// Reset describes a reset that has emptied the logs.
type Reset struct {
	Logs        map[Partition]Log // the partitions that existed before it, or that it has created
	Members     []Member          // those that have survived it
	Assignments []Assignment
	At          time.Time
	// A client that a fault has hit since this time may be reconnecting.
	FaultsSince time.Time
	// The lowest leader epoch of a new partition, before and after it. Epochs below NewFloor belong to old logs.
	OldFloor, NewFloor int32
}

// Member is a member of a group.
type Member struct{ Group, ID string }

// Tracker is shared by all brokers that are reset together, and outlasts their restarts. The zero value
// tracks nothing until Enable or the first reset. It is safe for concurrent use.
type Tracker struct {
	isEnabled  atomic.Bool
	generation atomic.Int64 // increases when a reset begins and ends, so it is odd during one

	mu          sync.Mutex
	maxEntries  int                // 0 without a memory limit
	conns       map[*Conn]bool     // that have positions
	open        map[*Conn]bool     // all that are identified
	faults      map[string]faulted // by client id
	closed      []*Conn            // the closed connections in conns, oldest first
	closedSize  int                // their positions
	logs        map[Partition]*history
	survivors   map[member]bool      // of the last reset
	returned    map[groupClient]bool // since the last reset, which had removed them
	sessions    map[member]*session
	memberships map[string]membership // by client id
	commits     map[committer]lastCommit
	recent      map[readerKey]*recent
	assignments map[group]*assignment
	retrying    map[member]time.Time // the last commit for a missing partition, which many clients repeat until it succeeds

	turns        int64 // counts the calls of Fetch
	epoch        int32 // Reset.NewFloor
	hadEpochZero bool  // the logs before the last reset began at epoch 0
}

// history is a partition that has existed before a reset.
type history struct {
	Log
	delivered int64 // how far anybody has read the new log
	readers   map[string]*reader
}

// reader stands for all consumers of a partition that have one client id.
type reader struct {
	old       []*position // at the reset
	current   []*position // in the new log
	delivered int64
	lookedUp  int64 // the last offset that a lookup has returned
	gap       int64 // an unexplained start in the new log, or 0: see Skipped

	// At the reset:
	unfetched int64           // a group's offset that it has got just before or during the reset, or 0
	latest    *position       // of its last Fetch
	open      int             // connections with a position, to the broker of latest
	groups    map[string]bool // in which a member read the partition
	absent    int64           // a disconnected member may return to the positions from before this generation
}

func (r *reader) isReconnecting() bool { return r.open < len(r.groups) }

func (h *history) reader(client string) *reader {
	r := h.readers[client]
	if r == nil {
		r = &reader{}
		put(&h.readers, client, r)
	}
	return r
}

func put[K comparable, V any](m *map[K]V, key K, value V) { putWithin(maxEntries, m, key, value) }

// putWithin is put for the tables that grow with the clients that have ended.
func putWithin[K comparable, V any](limit int, m *map[K]V, key K, value V) {
	if *m == nil || len(*m) >= limit {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// LimitMemory keeps the tables within about an eighth of so many bytes.
func (t *Tracker) LimitMemory(bytes int) {
	const entryBytes, minEntries = 1 << 10, 4096 // for an entry in each table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxEntries = min(max(bytes/8/entryBytes, minEntries), maxEntries)
}

func (t *Tracker) limit() int { return cmp.Or(t.maxEntries, maxEntries) }

// Conn is the state of a connection. The zero value is ready to use.
type Conn struct {
	// IsUntracked is set if it has fetched while the tracker was disabled. All offsets of the old logs then
	// count as its positions.
	IsUntracked bool
	hasStale    atomic.Int32 // positions
	mustRefresh atomic.Int32 // requests

	// Tracker.mu guards the rest.
	client                       string
	broker                       int32
	peer                         interface{ HasClosed() bool } // may be nil
	member                       member                        // the last one that has used it, or 0
	returned                     group                         // of the removed member that has used it, until it joins again
	joined                       time.Time                     // when that member last joined
	isKnown, isClosed, hasListed bool
	closedSize                   int   // its part of Tracker.closedSize
	since                        int64 // the generation of its first request
	positions                    map[Partition]*position
}

func (c *Conn) isOpen() bool { return !c.isClosed && (c.peer == nil || !c.peer.HasClosed()) }

// HasStale reports whether any partition of the connection may be at a stale position, or have stale metadata.
func (c *Conn) HasStale() bool {
	return c != nil && (c.hasStale.Load() > 0 || c.mustRefresh.Load() > 0)
}

// Enable starts the tracking, for a broker that expects resets.
func (t *Tracker) Enable() { t.isEnabled.Store(true) }

// IsEnabled reports whether requests must be passed to the tracker, which may be nil.
func (t *Tracker) IsEnabled() bool { return t != nil && t.isEnabled.Load() }

// Generation returns a value for Interrupts. The tracker may be nil.
func (t *Tracker) Generation() int64 {
	if t == nil {
		return 0
	}
	return t.generation.Load()
}

// Interrupts reports whether a reset overlaps a request that began in a generation. Nobody knows to which
// log such a request refers.
func (t *Tracker) Interrupts(began int64) bool { return began%2 == 1 || t.Generation() != began }

// Identify must precede the other calls for a request.
func (t *Tracker) Identify(c *Conn, clientID []byte, broker int32, peer interface{ HasClosed() bool }) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.isKnown {
		c.isKnown, c.since, c.broker, c.peer = true, t.Generation(), broker, peer
		put(&t.open, c, true)
	}
	if c.client != string(clientID) {
		c.client = string(clientID)
	}
}

func (t *Tracker) isOld(c *Conn) bool { return c.since < t.Generation() || c.IsUntracked }

// Closed ends a connection. Its positions stay until the next reset, because its consumer may reconnect.
func (t *Tracker) Closed(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.isClosed, c.peer = true, nil
	delete(t.open, c)
	t.keepClosed(c)
}

// keepClosed keeps the positions of a closed connection, at the expense of the oldest ones.
func (t *Tracker) keepClosed(c *Conn) {
	if c.closedSize = len(c.positions); c.closedSize == 0 {
		delete(t.conns, c)
		return
	}
	t.closed, t.closedSize = append(t.closed, c), t.closedSize+c.closedSize
	for len(t.closed) > 1 && t.closedSize > t.limit()/10 {
		oldest := t.closed[0]
		delete(t.conns, oldest)
		t.closed[0], t.closed, t.closedSize = nil, t.closed[1:], t.closedSize-oldest.closedSize
	}
}

// Begin begins a reset. End must follow.
func (t *Tracker) Begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Enable()
	t.generation.Add(1)
}

// End makes all positions stale. r is nil if the reset has changed nothing.
func (t *Tracker) End(r *Reset) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.generation.Add(1)
	if r == nil {
		return
	}
	t.epoch, t.hadEpochZero = r.NewFloor, r.OldFloor == 0
	if t.logs == nil || len(t.logs) > maxEntries/10 {
		t.logs = map[Partition]*history{}
	}
	for _, h := range t.logs { // a consumer can sleep through several resets
		*h = history{Log: Log{OldEnd: h.OldEnd}}
	}
	for id, l := range r.Logs {
		h := t.extend(id, l.OldEnd)
		h.Unchanged, h.NewEnd, h.OldEpoch = l.Unchanged, l.NewEnd, l.OldEpoch
	}
	for c := range t.conns {
		for id, p := range c.positions { // a test can delete a topic before the reset
			t.extend(id, p.high)
		}
	}
	t.countConsumers(r.Members)
	t.awaitAbsent(r.At)
	t.markPositions(r)
	for key, x := range t.recent {
		for _, a := range x.asked {
			mayFetch := (a.isInterrupted || t.survivors[a.member]) && r.At.Sub(a.at) < lookupWithin
			if h := t.logs[key.Partition]; h != nil && a.offset > h.Unchanged && mayFetch {
				h.reader(key.client).unfetched = a.offset
			}
		}
		x.asked = nil
	}
	t.markAssignments(r.Assignments)
	t.forgetEnded(r)
}

// extend returns the history of a partition, one of whose old logs has reached an offset.
func (t *Tracker) extend(id Partition, oldEnd int64) *history {
	h := t.logs[id]
	if h == nil {
		h = &history{}
		t.logs[id] = h
	}
	h.OldEnd = max(h.OldEnd, oldEnd)
	return h
}

// countConsumers finds out what kinds of consumers each client id has in the partitions that it has fetched.
func (t *Tracker) countConsumers(members []Member) {
	t.survivors = map[member]bool{}
	byClient := map[string][]Member{}
	for _, m := range members {
		key := memberOf(m.Group, m.ID)
		t.survivors[key] = true
		client, _ := t.clientOf(key)
		byClient[client] = append(byClient[client], m)
	}
	for c := range t.conns {
		for id, p := range c.positions {
			if r := t.logs[id].reader(c.client); r.latest == nil || p.turn > r.latest.turn {
				r.latest = p
			}
		}
	}
	for c := range t.conns {
		isOpen := c.isOpen()
		for id := range c.positions {
			r := t.logs[id].reader(c.client)
			if isOpen && c.broker == r.latest.conn.broker { // a connection to a former leader stays open
				r.open++
			}
			for _, m := range byClient[c.client] {
				if _, reads := t.commits[committer{memberOf(m.Group, m.ID), id}]; reads {
					put(&r.groups, m.Group, true)
				}
			}
		}
	}
}

// markPositions skips closed connections, unless a member that reads the partition has no open one, a fault
// has hit their client, or their broker has stopped. Otherwise the next test's consumer would inherit the position of one that has ended.
func (t *Tracker) markPositions(r *Reset) {
	for c := range t.conns {
		mayContinue := c.isOpen() || t.isReconnecting(c.client, r.FaultsSince)
		for id, p := range c.positions {
			h := t.logs[id]
			isExpected := p.awaitsConsumer(r.At) || mayContinue || h.reader(c.client).isReconnecting()
			if p.high <= h.Unchanged || !isExpected && p.fetched >= h.reader(c.client).absent {
				p.forget(id)
				continue
			}
			if !isExpected { // a member that has crashed must not make an administrator's commit stale
				p.before = oldUse{}
			} else if !p.isStale {
				p.before = oldUse{p.use, p.high}
			}
			h.markStale(p)
		}
		if len(c.positions) == 0 {
			delete(t.conns, c)
		}
	}
	closed := t.closed
	t.closed, t.closedSize = nil, 0
	for _, c := range closed {
		t.keepClosed(c)
	}
}
