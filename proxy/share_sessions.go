package proxy

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/steady"
	"weir/protocol"
)

// The end of a share session releases the records that its member has not acknowledged, and they are
// delivered again. So the proxy keeps a session across a reload if it can, and waits for
// acknowledgements before it ends a connection.

const (
	// maxShareTopics bounds the topic ids that are remembered for a connection.
	maxShareTopics = 1 << 16
	// maxAcquired bounds the ranges that are remembered for a session. The oldest are forgotten.
	maxAcquired = 1024
	// emptyFetchPause keeps a member that gets no records from polling in a busy loop.
	emptyFetchPause = 50 * time.Millisecond
	renewAck        = 4 // the acknowledgement type that keeps a record acquired
)

// shareSession is what the proxy knows about a share session.
type shareSession struct {
	ruling ruling // under which the filters last saw all topics
	// The topics that the client has named, and those that the filters have left for the broker.
	named, forwarded map[[16]byte]bool
	acquired         []acquiredRange   // not acknowledged yet
	withheld         []withheldRecords // of at most one response
}

type acquiredRange struct {
	topic       [16]byte
	partition   int32
	first, last int64
}

func memberOf(group, id *string) (m shareMember) {
	if group != nil && id != nil {
		m = shareMember{*group, *id}
	}
	return m
}

// filterShareFetch is filterRequest for ShareFetch.
func (c *conn) filterShareFetch(
	now ruling, request *pendingRequest, q *kmsg.ShareFetchRequest, frame *heldFrame,
) (kmsg.Response, error) {
	member := memberOf(q.GroupID, q.MemberID)
	s, hasAcks := c.sessions.noteShareFetch(member, q)
	isFiltered := now.chain.Requests(request.key)
	// Under a new ruling, the filters get all topics of the session, without partitions.
	isProbed := s != nil && s.ruling != now && isFiltered && q.ShareSessionEpoch != 0
	if isProbed {
		for id := range s.named {
			q.Topics = append(q.Topics, kmsg.ShareFetchRequestTopic{TopicID: id})
		}
	}
	if resp, err := runFilters(request, q, frame); resp != nil || err != nil {
		return resp, err
	}
	forwarded := map[[16]byte]bool{}
	for i := range q.Topics {
		forwarded[q.Topics[i].TopicID] = true
	}
	if s == nil && isFiltered || isProbed && !containsAll(forwarded, s.forwarded) {
		resp := kmsg.NewPtrShareFetchResponse()
		resp.ErrorCode = int16(protocol.ShareSessionNotFound) // the client names all topics in a new one
		return resp, nil
	}
	if s == nil {
		return nil, nil
	}
	if isProbed {
		q.Topics = slices.DeleteFunc(q.Topics, func(t kmsg.ShareFetchRequestTopic) bool { return len(t.Partitions) == 0 })
	}
	s.ruling = now
	request.share = s
	maps.Copy(s.forwarded, forwarded)
	opens := q.ShareSessionEpoch == 0
	request.observe = func(resp kmsg.Response) {
		c.sessions.noteAcquired(member, s, opens, isFiltered, resp.(*kmsg.ShareFetchResponse))
	}
	isLeaving, hasWithheld := c.gate.isLeaving(), c.sessions.hasWithheld(s)
	if !isLeaving || hasWithheld {
		request.acquires = true
		c.sessions.addAcquiring(1)
	} else if !hasAcks {
		_ = steady.Sleep(c.ctx, emptyFetchPause) // forwarding fails if the connection has ended
	}
	if !isLeaving && !hasWithheld {
		return nil, nil
	}
	// The connection is about to end, or the response has its records already. So the request only
	// delivers acknowledgements.
	q.MaxRecords, q.MaxBytes, q.MinBytes, q.MaxWaitMillis = 0, 0, 0, 0
	frame.outdated = true
	return nil, nil
}

func containsAll(set, other map[[16]byte]bool) bool {
	for id := range other {
		if !set[id] {
			return false
		}
	}
	return true
}

// noteShareFetch notes the topics and acknowledgements of a request. It returns the session, or nil
// if it was not opened on this connection. A new session is remembered when the broker accepts it.
func (o *openSessions) noteShareFetch(member shareMember, q *kmsg.ShareFetchRequest) (s *shareSession, hasAcks bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	topics := 0
	for _, s := range o.shares {
		topics += len(s.named)
	}
	if topics > maxShareTopics {
		clear(o.shares)
	}
	s = o.shares[member]
	if q.ShareSessionEpoch == 0 || q.ShareSessionEpoch == -1 {
		delete(o.shares, member)
	}
	if q.ShareSessionEpoch == 0 {
		s = &shareSession{named: map[[16]byte]bool{}, forwarded: map[[16]byte]bool{}}
	}
	if s == nil {
		return nil, false
	}
	if q.ShareSessionEpoch == -1 || len(q.ForgottenTopicsData) > 0 {
		s.withheld = nil // the client may not expect records of these partitions any more
	}
	for _, t := range q.Topics {
		s.named[t.TopicID] = true
		for _, p := range t.Partitions {
			for _, b := range p.AcknowledgementBatches {
				hasAcks = true
				s.acknowledge(acquiredRange{t.TopicID, p.Partition, b.FirstOffset, b.LastOffset}, b.AcknowledgeTypes)
			}
		}
	}
	return s, hasAcks
}

func (o *openSessions) noteShareAcknowledge(q *kmsg.ShareAcknowledgeRequest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	member := memberOf(q.GroupID, q.MemberID)
	s := o.shares[member]
	if s == nil || q.ShareSessionEpoch == -1 {
		delete(o.shares, member)
		return
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			for _, b := range p.AcknowledgementBatches {
				s.acknowledge(acquiredRange{t.TopicID, p.Partition, b.FirstOffset, b.LastOffset}, b.AcknowledgeTypes)
			}
		}
	}
}

// noteAcquired notes the records that a response delivers. With filters, it rejects a response with
// records of a topic that they have not seen: another connection has replaced the session.
func (o *openSessions) noteAcquired(
	member shareMember, s *shareSession, opens, isFiltered bool, r *kmsg.ShareFetchResponse,
) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range r.Topics {
		if isFiltered && !s.named[t.TopicID] {
			r.ErrorCode = int16(protocol.ShareSessionNotFound)
			r.Topics = nil
			return
		}
	}
	if opens && r.ErrorCode == 0 {
		if o.shares == nil || len(o.shares) >= maxSessions {
			o.shares = map[shareMember]*shareSession{}
		}
		o.shares[member] = s
	}
	for _, t := range r.Topics {
		for i := range t.Partitions {
			for _, a := range t.Partitions[i].AcquiredRecords {
				s.acquired = append(s.acquired,
					acquiredRange{t.TopicID, t.Partitions[i].Partition, a.FirstOffset, a.LastOffset})
			}
		}
	}
	s.acquired = slices.Delete(s.acquired, 0, max(len(s.acquired)-maxAcquired, 0))
}

// acknowledge removes the records of a batch of acknowledgements, which has one type for all its
// records or one for each.
func (s *shareSession) acknowledge(batch acquiredRange, types []int8) {
	if !slices.Contains(types, renewAck) {
		s.release(batch)
		return
	}
	for i, kind := range types {
		if offset := batch.first + int64(i); kind != renewAck {
			s.release(acquiredRange{batch.topic, batch.partition, offset, offset})
		}
	}
}

// release removes a range of records from those that are acquired.
func (s *shareSession) release(done acquiredRange) {
	for i := range s.acquired {
		a := &s.acquired[i]
		if a.topic != done.topic || a.partition != done.partition || a.last < done.first || a.first > done.last {
			continue
		}
		after := acquiredRange{a.topic, a.partition, done.last + 1, a.last}
		a.last = done.first - 1
		if after.first <= after.last && len(s.acquired) <= maxAcquired {
			s.acquired = append(s.acquired, after)
		}
	}
	s.acquired = slices.DeleteFunc(s.acquired, func(a acquiredRange) bool { return a.first > a.last })
}

func (o *openSessions) hasWithheld(s *shareSession) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(s.withheld) > 0
}

func (o *openSessions) addAcquiring(n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.acquiring += n
}

// awaitsAcks reports whether a member has, or is about to get, records that it must acknowledge.
func (o *openSessions) awaitsAcks() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.shares {
		if len(s.acquired) > 0 || len(s.withheld) > 0 {
			return true
		}
	}
	return o.acquiring > 0
}
