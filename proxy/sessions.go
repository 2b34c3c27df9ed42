package proxy

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// Brokers remember the topics of fetch sessions, share sessions and group members, so later
// requests do not name them, and filters cannot see them. The invariant: a client gets records of a
// session only if the current filters have seen all its topics, in requests of the same client.

// ruling is all that decides what filters do with a topic.
type ruling struct {
	chain    *filter.Chain
	client   filter.Client
	clientID string
}

// openSessions are the sessions that a client has opened on its connection. The goroutines for
// requests and for responses share them.
type openSessions struct {
	mu        sync.Mutex
	fetch     map[int32]ruling // by session id; only if filters read Fetch requests
	shares    map[shareMember]*shareSession
	acquiring int // unanswered ShareFetch requests that can acquire records

	heartbeatChain *filter.Chain // of the latest heartbeat; only for the request goroutine
}

// filterRequest runs the filters of chain on a request, and keeps the invariant above. It returns a
// response if the request must not be forwarded.
func (c *conn) filterRequest(
	chain *filter.Chain, request *pendingRequest, decoded kmsg.Request, frame *heldFrame,
) (kmsg.Response, error) {
	now := ruling{chain, c.client, c.clientID}
	switch q := decoded.(type) {
	case *kmsg.FetchRequest:
		resp, err := runFilters(request, q, frame)
		if resp == nil && err == nil && chain.Requests(request.key) {
			resp = c.sessions.checkFetch(now, request, q)
		}
		return resp, err
	case *kmsg.ShareFetchRequest:
		return c.filterShareFetch(now, request, q, frame)
	case *kmsg.ShareAcknowledgeRequest:
		c.sessions.noteShareAcknowledge(q)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if resp := c.sessions.checkHeartbeat(chain, q, q.MemberEpoch); resp != nil {
			return resp, nil
		}
	case *kmsg.ShareGroupHeartbeatRequest:
		if resp := c.sessions.checkHeartbeat(chain, q, q.MemberEpoch); resp != nil {
			return resp, nil
		}
	}
	return runFilters(request, decoded, frame)
}

// runFilters runs the Request hooks.
func runFilters(request *pendingRequest, decoded kmsg.Request, frame *heldFrame) (kmsg.Response, error) {
	x := request.exchange
	if x == nil {
		return nil, nil
	}
	x.Memory = frame
	frame.outdated = x.Changes()
	return x.Request(decoded)
}

// checkFetch rejects a request in a session that was opened under another ruling. The client then
// opens a new session, with all its topics.
func (s *openSessions) checkFetch(now ruling, request *pendingRequest, q *kmsg.FetchRequest) kmsg.Response {
	if q.SessionEpoch == -1 { // without a session
		return nil
	}
	if q.SessionEpoch == 0 {
		request.observe = func(resp kmsg.Response) { s.noteFetchSession(resp.(*kmsg.FetchResponse).SessionID, now) }
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetch[q.SessionID] == now {
		return nil
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
	return resp
}

func (s *openSessions) noteFetchSession(id int32, opened ruling) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetch == nil || len(s.fetch) >= maxSessions {
		s.fetch = map[int32]ruling{}
	}
	s.fetch[id] = opened
}

// checkHeartbeat returns a retriable error for a member's first heartbeat after a reload. After an
// error, members send their whole subscription again and get their whole assignment, so that the
// new filters see both.
func (s *openSessions) checkHeartbeat(chain *filter.Chain, q kmsg.Request, epoch int32) kmsg.Response {
	old := s.heartbeatChain
	s.heartbeatChain = chain
	if old == nil || old == chain || epoch <= 0 || !old.Requests(q.Key()) && !chain.Requests(q.Key()) {
		return nil
	}
	return filter.Refusal(q, protocol.CoordinatorLoadInProgress, "The proxy has reloaded its filters.")
}
