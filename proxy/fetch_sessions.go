package proxy

import (
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Even if all brokers share one address, a client opens one connection for each broker id, and
// fetches on it from the partitions that this broker leads. A fetch session of a connection
// therefore belongs to one broker. A client that fetches from several brokers in one request gets
// no session and has to send all partitions each time.

const (
	maxSessions = 64 // for each connection; clients use one
	// If several brokers get a part of one Fetch, the response is sent when the slowest has responded. So they
	// do not wait for records after a response that had some. While responses are empty, the wait doubles
	// between these limits.
	minSplitWaitMs, maxSplitWaitMs = 4, 100
)

// fetchSessions holds the fetch sessions of a connection by session id.
type fetchSessions struct {
	mu   sync.Mutex
	byID map[int32]fetchSession
}

type fetchSession struct {
	broker      int32
	leaderMoves uint64 // of the metadata cache when the session was created
}

func (s *fetchSessions) get(id int32) (fetchSession, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	session, ok := s.byID[id]
	return session, ok
}

func (s *fetchSessions) set(id int32, session fetchSession) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil || len(s.byID) >= maxSessions {
		s.byID = map[int32]fetchSession{}
	}
	s.byID[id] = session
}

// planFetch sends a Fetch to the broker of its session, or to the leaders of its partitions.
//
// It omits the client's rack. The leader would otherwise name a replica in that rack instead of
// sending records, but the proxy sends all requests to the leader.
func (r *router) planFetch(q *kmsg.FetchRequest) (routePlan, error) {
	hadRack := q.Rack != ""
	q.Rack = ""
	var p routePlan
	var err error
	if q.SessionEpoch > 0 {
		p = r.planFetchInSession(q)
	} else {
		// Other epochs name all partitions, and end the session if they name one.
		p, err = r.planFullFetch(q)
	}
	p.requestChanged = p.requestChanged || hadRack
	return p, err
}

// planFetchInSession sends a Fetch to the broker of its session. If a leader has changed since the
// session was created, the client has to start a new one.
func (r *router) planFetchInSession(q *kmsg.FetchRequest) routePlan {
	session, ok := r.fetchSessions.get(q.SessionID)
	if ok && session.leaderMoves == r.metadata().leaderGeneration() &&
		r.cluster.offeredBroker(session.broker) != nil && r.leadsPartitions(session.broker, q) {
		return planFor(session.broker, q)
	}
	resp := q.ResponseKind().(*kmsg.FetchResponse)
	resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
	return routePlan{response: resp}
}

// leadsPartitions reports whether a broker leads the partitions that a Fetch adds to its session,
// as far as their leaders are known.
func (r *router) leadsPartitions(broker int32, q *kmsg.FetchRequest) bool {
	leadsAll := true
	eachPartition(q, func(p topicPartition) bool {
		leader, known := r.metadata().leaderOf(p)
		leadsAll = !known || leader < 0 || leader == broker
		return leadsAll
	})
	return leadsAll
}

// planFullFetch sends a Fetch that names all its partitions to their leaders. If there is only one
// leader, the response may create a session.
func (r *router) planFullFetch(q *kmsg.FetchRequest) (routePlan, error) {
	leaderMoves := r.metadata().leaderGeneration() // before the leaders are read
	p, err := r.planByLeader(q)
	if err != nil {
		return p, err
	}
	if len(p.parts) == 1 && p.parts[0].brokerID >= 0 {
		if q.SessionEpoch == 0 {
			p.session = &fetchSession{p.parts[0].brokerID, leaderMoves}
		}
		return p, nil
	}
	for _, part := range p.parts {
		r.conn.leaveSession(part.request.(*kmsg.FetchRequest))
	}
	p.requestChanged = true
	return p, nil
}

// leaveSession prepares a part of a Fetch that several brokers answer.
func (c *conn) leaveSession(part *kmsg.FetchRequest) {
	part.SessionEpoch = -1 // without a session
	part.ForgottenTopics = nil
	part.MaxWaitMillis = min(part.MaxWaitMillis, c.splitWaitMs.Load())
}

// adaptSplitWait sets the wait of the next split Fetch.
func (c *conn) adaptSplitWait(last *kmsg.FetchResponse) {
	for i := range last.Topics {
		for j := range last.Topics[i].Partitions {
			if len(last.Topics[i].Partitions[j].RecordBatches) > 0 {
				c.splitWaitMs.Store(0)
				return
			}
		}
	}
	c.splitWaitMs.Store(min(max(2*c.splitWaitMs.Load(), minSplitWaitMs), maxSplitWaitMs))
}

// rememberSession remembers the fetch session that a response has created.
func (r *router) rememberSession(rep *reply) error {
	call := rep.calls[0]
	frame := call.frame
	if call.large != nil {
		const peeked = 32 // the session id is in these bytes
		b, err := call.large.peek(peeked)
		if err != nil {
			return err
		}
		frame = b[4:peeked]
	}
	if frame == nil {
		return nil // the response was made by the proxy
	}
	_, body, err := protocol.ResponseBody(call.key, call.version, frame)
	if err != nil {
		return err
	}
	id, _, err := protocol.FetchStart(call.version, body)
	if err == nil && id != 0 {
		r.fetchSessions.set(id, *rep.plan.session)
	}
	return err
}

// shareMember is a member of a share group. On each connection it has one share session.
type shareMember struct{ group, id string }

// planShareSession sends all requests of a share session to the broker that began it. Within a
// session, requests name only new partitions and acknowledgements, and often no partition at all.
//
// A session cannot be split. If a client begins one with partitions of several brokers, its
// metadata is outdated: the broker that gets the request names the leaders of the others.
func (r *router) planShareSession(req kmsg.Request, group, member *string, epoch int32) (routePlan, error) {
	key := shareMember{coordinatorKey(reflect.ValueOf(group)), coordinatorKey(reflect.ValueOf(member))}
	broker, ok := r.shareSessions[key]
	if ok && epoch != 0 && r.cluster.offeredBroker(broker) != nil {
		return planFor(broker, req), nil
	}
	p, err := r.planByLeader(req)
	if err != nil || epoch != 0 {
		return p, err
	}
	broker = p.parts[len(p.parts)-1].brokerID // the parts without a known leader are the first
	if r.shareSessions == nil || len(r.shareSessions) >= maxSessions {
		r.shareSessions = map[shareMember]int32{}
	}
	r.shareSessions[key] = broker
	return planFor(broker, req), nil
}
