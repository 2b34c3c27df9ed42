package fetch

import (
	"container/list"
	"sync"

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
	entry       *cachedPartition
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
	element                 *list.Element
}

// Session is an incremental fetch session (KIP-227).
type Session struct {
	mu         sync.Mutex
	id         int32
	epoch      int32 // the expected epoch of the next request
	byID       bool  // topics are named by id, as in version 13 and later
	follower   bool
	partitions map[partitionKey]*cachedPartition
	// order contains the partitions, as *cached, in the order in which they are read. Partitions
	// that returned records move to the end.
	order *list.List

	// The fields below are guarded by Cache.mu.
	usedMs     int64
	createdMs  int64
	size       int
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

// update adds, changes and forgets partitions as a request demands. The caller holds s.mu.
func (s *Session) update(want []Partition, forget []Partition) {
	for i := range want {
		w := want[i]
		w.entry = nil
		if c := s.partitions[w.key()]; c != nil {
			w.LastName = c.want.LastName
			c.want = w
			continue
		}
		c := &cachedPartition{want: w, highWatermark: -1, logStart: -1}
		c.element = s.order.PushBack(c)
		s.partitions[w.key()] = c
	}
	for i := range forget {
		if c := s.partitions[forget[i].key()]; c != nil {
			s.order.Remove(c.element)
			delete(s.partitions, forget[i].key())
		}
	}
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
