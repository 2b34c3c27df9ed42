package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
	"weir/security/acl"
)

// InitProducerId (22), v0-5. Answered by any broker without a transactional id, else by the
// transaction coordinator.
//
// Versions: 2 flexible · 3 producer id and epoch to continue with (KIP-360) · 4 PRODUCER_FENCED · 5
// transactions as of KIP-890.
// Needs: IDEMPOTENT_WRITE on Cluster; WRITE on TransactionalId with a transactional id.
// Differs from Kafka:
//   - If the broker has no producer id left, the response waits up to five seconds for the
//     controller. Kafka returns COORDINATOR_LOAD_IN_PROGRESS immediately, and the client has to repeat
//     the request.

// producerIDWait limits how long a response waits for a new block of producer ids.
const producerIDWait = 5 * time.Second

func initProducerID(s *Server, c *Call, q *kmsg.InitProducerIDRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if code := s.initProblem(c, q); code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp, nil
	}
	if q.TransactionalID != nil {
		return s.askTxn(*q.TransactionalID,
			func(m *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
				return m.InitProducerID(now, t, q)
			}, func(code protocol.Code) Response {
				resp.ErrorCode = int16(code)
				return resp
			}), nil
	}
	ids, coming := s.producers.takeBlock(s, 1)
	if ids.left() > 0 {
		resp.ProducerID = ids.first
		resp.ProducerEpoch = 0
		return resp, nil
	}
	if !s.savesRetry(c.Session) {
		resp.ErrorCode = int16(protocol.CoordinatorLoadInProgress)
		return resp, nil
	}
	return respondLater(s.Log, func() Response {
		if ids := s.producers.waitForBlock(s, 1, coming, producerIDWait); ids.left() > 0 {
			resp.ProducerID = ids.first
			resp.ProducerEpoch = 0
		} else {
			resp.ErrorCode = int16(protocol.CoordinatorLoadInProgress)
		}
		return resp
	}), nil
}

// initProblem returns why a request gets no producer id, or None if it gets a producer id.
func (s *Server) initProblem(c *Call, q *kmsg.InitProducerIDRequest) protocol.Code {
	switch {
	case q.TransactionalID != nil && !s.mayTxn(c.Session, acl.Write, *q.TransactionalID):
		return protocol.TransactionalIDAuthorizationFailed
	case q.TransactionalID == nil && !s.allows(c.Session, acl.IdempotentWrite, acl.Cluster, acl.ClusterName) &&
		!s.Authorizer.AuthorizeSome(c.Session, acl.Write, acl.Topic):
		s.logDenial(c.Session, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
		return protocol.ClusterAuthorizationFailed
	case (q.ProducerID == -1) != (q.ProducerEpoch == -1):
		return protocol.InvalidRequest
	// as in Kafka, a producer that names its id still gets a new one, and the timeout is ignored
	case q.TransactionalID == nil:
		return protocol.None
	case *q.TransactionalID == "":
		return protocol.InvalidRequest
	case q.TransactionTimeoutMillis <= 0 ||
		int64(q.TransactionTimeoutMillis) > s.Config.Int64("transaction.max.timeout.ms"):
		return protocol.InvalidTransactionTimeout
	}
	return protocol.None
}
