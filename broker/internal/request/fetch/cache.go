package fetch

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
	"time"

	"weir/internal/sys/budget"
	"weir/protocol"
)

// Cache contains the fetch sessions of a broker, up to max.incremental.fetch.session.cache.slots
// and its share of memory. When the cache is full, a new session can replace those that have not
// been used for evictMs, or less valuable ones.
type Cache struct {
	mu       sync.Mutex
	slots    int
	sessions map[int32]*Session
	byUse    *list.List // of *Session, least recently used first
	newID    func() int32
	pool     *budget.Pool
	memory   budget.Lease // of all sessions
	sweeper  *time.Timer  // runs sweep; nil once that has found no session
}

const evictMs = 120_000 // min.incremental.fetch.session.eviction.ms

// NewCache returns an empty cache. newID must return random numbers. The cache calls it again if it
// returns zero or an id in use.
func NewCache(slots int, newID func() int32) *Cache {
	return NewCacheWithin(budget.NewPool("sessions", budget.Unlimited, ""), slots, newID)
}

// NewCacheWithin is like NewCache, for sessions that take their memory from a pool until Close.
func NewCacheWithin(pool *budget.Pool, slots int, newID func() int32) *Cache {
	return &Cache{slots: slots, sessions: map[int32]*Session{}, byUse: list.New(), newID: newID,
		pool: pool, memory: pool.Empty()}
}

// Close removes all sessions, and allows no new ones.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots = 0
	if c.sweeper != nil {
		c.sweeper.Stop()
	}
	for _, s := range c.sessions {
		c.removeLocked(s)
	}
}

// Request contains the fields of a Fetch request that concern sessions.
type Request struct {
	SessionID int32
	Epoch     int32
	ByID      bool // topics are named by id, as in version 13 and later
	Follower  bool
	Want      []Partition
	Forget    []Partition
	Scope     Scope
	ReadAll   bool  // also read the partitions that have not changed
	UnixMs    int64 // the current time since 1970
}

// Fetch is a Fetch request in the context of its session. It determines which partitions to read,
// in which order, and which of them the response includes.
type Fetch struct {
	cache       *Cache
	session     *Session // nil for a full request, or one without a session
	create      bool
	byID        bool
	follower    bool
	epoch       int32 // session epoch of an incremental request
	Incremental bool
	// Parts are the partitions to read. An incremental request omits those that have not changed.
	Parts []Partition
	Size  int // the number of partitions, including the omitted ones
}

// Begin finds the session of a request and fills f. It reuses the memory of f.Parts. An error
// applies to the whole response.
func (c *Cache) Begin(f *Fetch, r *Request, nowMs int64) protocol.Code {
	f.cache = c
	f.session = nil
	f.create = false
	f.byID = r.ByID
	f.follower = r.Follower
	f.Incremental = false
	f.Parts = f.Parts[:0]
	f.Size = 0
	if r.Epoch == initialEpoch || r.Epoch == finalEpoch {
		if r.SessionID != 0 {
			c.Remove(r.SessionID)
		}
		f.create = r.Epoch == initialEpoch
		f.Parts = appendDistinct(f.Parts, r.Want)
		f.Size = len(f.Parts)
		return protocol.None
	}
	c.mu.Lock()
	s := c.sessions[r.SessionID]
	c.mu.Unlock()
	if s == nil {
		return protocol.FetchSessionIDNotFound
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != r.Epoch {
		return protocol.InvalidFetchSessionEpoch
	}
	if s.byID != r.ByID {
		return protocol.FetchSessionTopicIDError
	}
	s.beginRequest(f, r)
	if len(s.partitions) == 0 {
		c.Remove(r.SessionID)
		return protocol.None
	}
	s.epoch = nextEpoch(s.epoch)
	if !c.markUsed(s, nowMs) {
		f.Parts = f.Parts[:0]
		return protocol.FetchSessionIDNotFound // the client sends a full request
	}
	f.session = s
	f.epoch = r.Epoch
	f.Incremental = true
	f.Size = len(s.partitions)
	return protocol.None
}

// appendParts appends partitions of the session. The caller holds the session's lock.
func (f *Fetch) appendParts(list []*cachedPartition) {
	for _, c := range list {
		f.Parts = append(f.Parts, c.want)
		p := &f.Parts[len(f.Parts)-1]
		p.entry, p.turn, p.SentWatermark = c, c.turn, c.highWatermark
	}
}

// isCurrent reports whether no other request of the session has overtaken f. The caller holds the
// session's lock.
func (f *Fetch) isCurrent() bool { return f.session.epoch == nextEpoch(f.epoch) }

// OnlyTopic returns the topic of an incremental request, or "" if its session has several.
func (f *Fetch) OnlyTopic() (name string) {
	f.session.mu.Lock()
	defer f.session.mu.Unlock()
	seen := false
	for _, c := range f.session.partitions {
		topic := cmp.Or(c.want.Name, c.want.LastName)
		if seen && topic != name {
			return ""
		}
		name, seen = topic, true
	}
	return name
}

// appendDistinct appends the partitions in want. If a partition is named twice, the last one
// replaces the first, because Kafka reads them into a map.
func appendDistinct(to, want []Partition) []Partition {
	// Up to this number, partitions are compared with each other, which does not allocate.
	const few = 32
	var at map[partitionKey]int
	if len(want) > few {
		at = make(map[partitionKey]int, len(want))
	}
	for i := range want {
		w := &want[i]
		j := -1
		if at == nil {
			j = slices.IndexFunc(to, func(p Partition) bool {
				return p.Index == w.Index && p.ID == w.ID && p.Name == w.Name
			})
		} else if k, ok := at[w.key()]; ok {
			j = k
		} else {
			at[w.key()] = len(to)
		}
		if j >= 0 {
			to[j] = *w
		} else {
			to = append(to, *w)
		}
	}
	return to
}

// End records the response: told[i] is the result for Parts[i], and send[i] is set if the response
// must include it. End creates the session if a full request asked for one. It returns the session
// id of the response, or an error if another request of the same session has overtaken this one.
func (f *Fetch) End(responses []Response, send []bool, nowMs int64) (int32, protocol.Code) {
	if !f.Incremental {
		for i := range send {
			send[i] = true
		}
		if !f.create {
			return 0, protocol.None
		}
		return f.cache.addSession(f, responses, nowMs), protocol.None
	}
	s := f.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !f.isCurrent() {
		return 0, protocol.InvalidFetchSessionEpoch
	}
	s.changes.mu.Lock()
	defer s.changes.mu.Unlock()
	for i := range f.Parts {
		c := f.Parts[i].entry
		c.isIdle = f.Parts[i].Subscribed && !c.isQueued
		c.want.LastName = f.Parts[i].LastName
		send[i] = c.recordResponse(responses[i])
		if responses[i].Records {
			s.moveToEnd(c)
		}
	}
	s.changes.endRequest()
	return s.id, protocol.None
}

// Postpone ends a request with an empty response, after which the client fetches again. It neither
// changes nor creates a session.
func (f *Fetch) Postpone() (int32, protocol.Code) {
	if !f.Incremental {
		return 0, protocol.None
	}
	f.session.mu.Lock()
	defer f.session.mu.Unlock()
	if !f.isCurrent() {
		return 0, protocol.InvalidFetchSessionEpoch
	}
	f.session.changes.mu.Lock()
	defer f.session.changes.mu.Unlock()
	f.session.changes.endRequest()
	return f.session.id, protocol.None
}

// SessionID returns the session id for a response that End does not record, such as an error.
func (f *Fetch) SessionID() int32 {
	if f.session == nil {
		return 0
	}
	return f.session.id
}

// addSession creates a session for a full request. It returns 0 if the cache is full. The cache is
// not locked while the partitions are added, so it may have no room after that.
func (c *Cache) addSession(f *Fetch, responses []Response, nowMs int64) int32 {
	s := &Session{
		epoch:     1,
		byID:      f.byID,
		follower:  f.follower,
		changes:   new(changes),
		usedMs:    nowMs,
		createdMs: nowMs,
		size:      len(f.Parts),
	}
	bytes := sessionBytes
	for i := range f.Parts {
		bytes += f.Parts[i].cachedBytes()
	}
	c.mu.Lock()
	hasRoom := c.makeRoom(s, bytes, nowMs)
	c.mu.Unlock()
	if !hasRoom {
		return 0
	}
	s.partitions = make(map[partitionKey]*cachedPartition, len(f.Parts))
	s.update(f.Parts, nil)
	for i := range f.Parts {
		if p := s.partitions[f.Parts[i].key()]; p != nil {
			p.recordResponse(responses[i])
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.makeRoom(s, bytes, nowMs) {
		return 0
	}
	for s.id == 0 || c.sessions[s.id] != nil {
		s.id = c.newID() & (1<<31 - 1)
	}
	c.sessions[s.id] = s
	c.reserve(s, bytes)
	s.useElement = c.byUse.PushBack(s)
	c.scheduleSweep()
	return s.id
}

// makeRoom reports whether there is room for s with a size in bytes. If the cache is full, it tries
// to evict other sessions. The caller holds c.mu.
func (c *Cache) makeRoom(s *Session, bytes int, nowMs int64) bool {
	most := c.pool.Size() / 4 * 3 // the rest is for share sessions, whose members cannot do without
	if bytes > most {
		return false
	}
	for s.useElement == nil && len(c.sessions) >= c.slots || c.pool.Used()+bytes-s.reserved > most {
		if !c.evictFor(s, nowMs) {
			return false
		}
	}
	return true
}

// reserve changes the memory that s holds. The caller holds c.mu.
func (c *Cache) reserve(s *Session, bytes int) {
	c.memory.Resize(c.memory.Held() + bytes - s.reserved)
	s.reserved = bytes
}

// evictFor removes a session in favor of s, if there is one that may be. The caller holds c.mu.
func (c *Cache) evictFor(s *Session, nowMs int64) bool {
	oldest := c.byUse.Front()
	if oldest == nil {
		return false
	}
	if o := oldest.Value.(*Session); nowMs-o.usedMs > evictMs {
		c.removeLocked(o)
		return true
	}
	// Otherwise evict the least valuable session if s is more valuable, as Kafka's
	// FetchSessionCache.tryEvict does. During its first evictMs, a consumer's session can only be
	// evicted for a follower, and a follower's session cannot be evicted.
	var victim *Session
	for e := oldest; e != nil; e = e.Next() {
		o := e.Value.(*Session)
		mayEvict := nowMs-o.createdMs > evictMs || s.follower && !o.follower
		if mayEvict && o != s && (victim == nil || o.isLessValuable(victim)) {
			victim = o
		}
	}
	if victim == nil || !victim.isLessValuable(s) {
		return false
	}
	c.removeLocked(victim)
	return true
}

// isLessValuable reports whether s is less valuable than o.
func (s *Session) isLessValuable(o *Session) bool {
	if s.follower != o.follower {
		return o.follower
	}
	return s.size < o.size
}

// markUsed removes s and returns false if it has outgrown the memory. The caller holds s.mu.
func (c *Cache) markUsed(s *Session, nowMs int64) bool {
	size := len(s.partitions)
	c.mu.Lock()
	defer c.mu.Unlock()
	s.usedMs, s.idleSweeps = nowMs, 0
	s.size = size
	if s.useElement == nil {
		return true
	}
	c.byUse.MoveToBack(s.useElement)
	bytes := sessionBytes + s.partitionBytes
	if bytes > s.reserved && !c.makeRoom(s, bytes, nowMs) {
		c.removeLocked(s)
		return false
	}
	c.reserve(s, bytes)
	return true
}

// Remove removes a session, if it exists.
func (c *Cache) Remove(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[id]; s != nil {
		c.removeLocked(s)
	}
}

func (c *Cache) removeLocked(s *Session) {
	delete(c.sessions, s.id)
	c.byUse.Remove(s.useElement)
	s.useElement = nil
	c.reserve(s, 0)
	s.changes.close()
}

// Len returns the number of sessions.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sessions)
}
