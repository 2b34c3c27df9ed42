package fetch

import (
	"cmp"
	"container/list"
	"slices"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// Partition is a partition in a Fetch request. Since version 13, ID is set and Name is empty;
// before, it is the reverse.
type Partition struct {
	Name        string
	ID          protocol.UUID
	Index       int32
	Offset      int64
	LogStart    int64 // of a follower; -1 for a consumer
	Compacted   int64 // a follower has compacted its log up to here
	MaxBytes    int32
	LeaderEpoch int32  // -1 if the client does not know it
	LastEpoch   int32  // epoch of the last fetched record; -1 without one
	LastName    string // last known topic name of ID
	// SentWatermark is the last high watermark that the session has sent, or -1. Only incremental
	// requests have it.
	SentWatermark int64
	// Subscribed must be set if the last read of the partition has subscribed.
	Subscribed bool
	entry      *cachedPartition
	turn       uint64
}

// Subscriber returns the subscriber for a read of p, or nil unless the request is incremental.
func (p *Partition) Subscriber() partition.Subscriber {
	if p.entry == nil {
		return nil
	}
	return p.entry
}

// Before reports whether the session reads p before q.
func (p *Partition) Before(q *Partition) bool { return p.turn < q.turn }

// Scope is all that the result of a read depends on, except the partition and what the client wants
// from it. If the scope of a request differs from the previous one, the request reads all partitions.
type Scope struct {
	MetadataOffset            int64 // stands for topics, brokers, ACLs and configs
	Principal, Host, Listener string
	Rack                      string
	Version                   int16
	Isolation                 int8
	ReplicaID                 int32
	ReplicaEpoch              int64
}

// partitionKey identifies a partition in a session.
type partitionKey struct {
	name  string
	id    protocol.UUID
	index int32
}

func (p *Partition) key() partitionKey { return partitionKey{p.Name, p.ID, p.Index} }

// cachedPartition is a partition in a session: the last request and the last response.
type cachedPartition struct {
	want Partition
	// The last values that were sent. highWatermark is -1 after an error, so that the next
	// successful response is sent.
	highWatermark, logStart int64
	compactedByAll          int64
	// turn orders the partitions for reading. Those that returned records move to the end.
	turn uint64

	changes *changes
	tracking
}

// sessionBytes is about the memory of a session without partitions.
const sessionBytes = 1 << 10

// cachedBytes returns about the memory of p in a session, with its entries in maps and lists.
func (p *Partition) cachedBytes() int { return 320 + len(p.Name) }

// Session is an incremental fetch session (KIP-227).
type Session struct {
	mu             sync.Mutex
	id             int32
	epoch          int32 // the expected epoch of the next request
	byID           bool  // topics are named by id, as in version 13 and later
	follower       bool
	partitions     map[partitionKey]*cachedPartition
	partitionBytes int // their memory
	lastTurn       uint64
	scope          Scope // of the last request
	changes        *changes

	// The fields below are guarded by Cache.mu.
	usedMs     int64
	createdMs  int64
	idleSweeps int
	size       int
	reserved   int // bytes
	useElement *list.Element
}

const (
	initialEpoch = 0
	finalEpoch   = -1
)

// nextEpoch returns the epoch of the next request, like Kafka's FetchMetadata.nextEpoch.
func nextEpoch(e int32) int32 {
	switch {
	case e < 0:
		return finalEpoch
	case e == 1<<31-1:
		return 1
	}
	return e + 1
}

// update adds, changes and forgets partitions as a request demands. The caller holds s.mu and
// s.changes.mu.
func (s *Session) update(want []Partition, forget []Partition) {
	for i := range want {
		w := want[i]
		w.entry, w.Subscribed = nil, false
		if c := s.partitions[w.key()]; c != nil {
			w.LastName = c.want.LastName
			if s.follower && w.LeaderEpoch != c.want.LeaderEpoch {
				c.highWatermark = -1 // the follower may have discarded the last response of the old epoch
			}
			c.want = w
			s.changes.queue(c)
			continue
		}
		c := &cachedPartition{want: w, highWatermark: -1, logStart: -1, changes: s.changes}
		s.moveToEnd(c)
		s.changes.queue(c)
		s.partitions[w.key()] = c
		s.partitionBytes += w.cachedBytes()
	}
	for i := range forget {
		if c := s.partitions[forget[i].key()]; c != nil {
			c.isForgotten = true
			s.partitionBytes -= c.want.cachedBytes()
			s.changes.queue(c) // only ends its idle time
			delete(s.partitions, forget[i].key())
		}
	}
}

func (s *Session) moveToEnd(c *cachedPartition) {
	s.lastTurn++
	c.turn = s.lastTurn
}

// beginRequest applies an incremental request, and adds the partitions that it must read to f. The
// caller holds s.mu.
func (s *Session) beginRequest(f *Fetch, r *Request) {
	x := s.changes
	x.mu.Lock()
	overtaken := x.endRequest()
	s.update(r.Want, r.Forget)
	if r.ReadAll || r.Scope != s.scope {
		s.scope = r.Scope
		for _, c := range s.partitions {
			x.queue(c)
		}
	}
	if r.Follower {
		x.fetchMs = r.UnixMs
	}
	taken := x.take()
	slices.SortFunc(taken, func(a, b *cachedPartition) int { return cmp.Compare(a.turn, b.turn) })
	f.appendParts(taken)
	x.mu.Unlock()
	wake(overtaken)
}

// Response is the response for one partition.
type Response struct {
	HighWatermark, LogStart int64
	CompactedByAll          int64
	Failed                  bool // the response has an error code
	Records                 bool // the response has records
	// The response has a diverging epoch or a preferred replica, and must be sent even if nothing
	// else has changed.
	Always bool
}

// recordResponse records the response for a partition, and reports whether it must be sent, like
// Kafka's maybeUpdateResponseData. The caller holds the session's lock.
func (c *cachedPartition) recordResponse(t Response) bool {
	send := t.Records || t.Always
	if c.highWatermark != t.HighWatermark {
		send = true
		c.highWatermark = t.HighWatermark
	}
	if c.logStart != t.LogStart {
		send = true
		c.logStart = t.LogStart
	}
	if c.compactedByAll != t.CompactedByAll {
		send = true
		c.compactedByAll = t.CompactedByAll
	}
	if t.Failed {
		// No partition has this high watermark, so the response after the error is sent, too.
		c.highWatermark = -1
		send = true
	}
	return send
}
