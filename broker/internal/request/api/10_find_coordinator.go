package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// FindCoordinator (10), v0-6. Answered by any broker.
//
// Versions: 1 transactions, error message · 3 flexible · 4 many keys (KIP-699) · 5
// TRANSACTION_ABORTABLE · 6 share groups (KIP-932).
// Needs: DESCRIBE on Group, or on TransactionalId. For share coordinators: CLUSTER_ACTION on
// Cluster.
// Differs from Kafka:
//   - The first request creates the coordinator's topic, and the response waits for it. Kafka
//     returns COORDINATOR_NOT_AVAILABLE, and the client has to repeat the request.
//   - If the coordinator on this broker is still loading, the response waits for it for up to half
//     a second.

// coordinatorWait limits how long a response waits for this broker to load the coordinator's state.
const coordinatorWait = 500 * time.Millisecond

// The types of coordinators
// (org.apache.kafka.common.requests.FindCoordinatorRequest.CoordinatorType).
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
	shareCoordinator       = 2
)

func findCoordinator(s *Server, c *Call, q *kmsg.FindCoordinatorRequest) (Response, error) {
	keys := q.CoordinatorKeys
	if q.Version < 4 {
		keys = []string{q.CoordinatorKey}
	}
	resp := q.ResponseKind().(*kmsg.FindCoordinatorResponse)
	if q.Version >= 6 && q.CoordinatorType == shareCoordinator &&
		!s.mayCluster(c.Session, acl.ClusterAction) {
		return noShareCoordinator(resp, keys), nil
	}
	if q.CoordinatorType == groupCoordinator {
		s.onGroupLookup(c, keys)
	}
	answer := func() Response {
		for _, key := range keys {
			resp.Coordinators = append(resp.Coordinators, s.coordinatorOf(c, q.CoordinatorType, key))
		}
		if q.Version < 4 {
			oldCoordinator(resp)
		}
		return resp
	}
	coordinators := s.coordinatorsOf(q.CoordinatorType)
	if q.CoordinatorType == shareCoordinator &&
		(c.Header.Version < 6 || !slices.ContainsFunc(keys, isShareKey)) {
		return answer(), nil
	}
	if coordinators == nil || !slices.ContainsFunc(keys, func(key string) bool {
		return coordinators.mayFind(s.allows, c.Session, key)
	}) {
		return answer(), nil
	}
	if t := s.Image().Topic(coordinators.topic); t != nil && !coordinators.loadingHere(s, t, keys) {
		return answer(), nil
	}
	if !s.savesRetry(c.Session) {
		resp := answer()
		s.created.start(s, []string{coordinators.topic}, nil, nil, kafkasCreationTime)
		return resp, nil
	}
	return respondLater(s.Log, func() Response {
		if s.Image().Topic(coordinators.topic) == nil {
			s.created.create(s, []string{coordinators.topic}, nil, nil)
		}
		coordinators.waitLoaded(keys)
		return answer()
	}), nil
}

// noShareCoordinator refuses a client that is no broker, before its keys are looked at.
func noShareCoordinator(resp *kmsg.FindCoordinatorResponse, keys []string) Response {
	for _, key := range keys {
		r := kmsg.NewFindCoordinatorResponseCoordinator()
		r.Key = key
		r.NodeID = -1
		r.Port = -1
		r.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		r.ErrorMessage = text(protocol.ClusterAuthorizationFailed.Message())
		resp.Coordinators = append(resp.Coordinators, r)
	}
	return resp
}

// coordinatorOf returns the coordinator of a key.
func (s *Server) coordinatorOf(c *Call, kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	r := kmsg.NewFindCoordinatorResponseCoordinator()
	r.Key = key
	r.NodeID = -1
	r.Port = -1
	r.ErrorMessage = new(string)
	switch of := s.coordinatorsOf(kind); {
	case kind == shareCoordinator && (c.Header.Version < 6 || !isShareKey(key)):
		r.ErrorCode = int16(protocol.InvalidRequest)
	case of == nil:
		r.ErrorCode = int16(protocol.InvalidRequest)
		r.ErrorMessage = text(protocol.InvalidRequest.Message())
	case !of.mayFind(s.may, c.Session, key):
		r.ErrorCode = int16(of.denied)
	default:
		r.ErrorCode = int16(protocol.CoordinatorNotAvailable)
		img := s.Image()
		p := img.Topic(of.topic).Partition(of.partition(key))
		if p == nil {
			break
		}
		leader := img.Broker(p.Leader)
		if leader == nil || leader.Fenced {
			break
		}
		if e, ok := leader.Endpoint(c.Session.ListenerName); ok {
			r.ErrorCode = 0
			r.NodeID = leader.ID
			r.Host = e.Host
			r.Port = e.Port
		}
	}
	return r
}

// oldCoordinator moves the coordinator to the fields of versions before 4.
func oldCoordinator(resp *kmsg.FindCoordinatorResponse) {
	r := &resp.Coordinators[0]
	resp.ErrorCode = r.ErrorCode
	resp.NodeID = r.NodeID
	resp.Host = r.Host
	resp.Port = r.Port
	message := "NONE" // as in Kafka
	if r.ErrorCode != 0 {
		message = protocol.Code(r.ErrorCode).Message()
	}
	resp.ErrorMessage = &message
	resp.Coordinators = nil
}
