package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
	"weir/security/acl"
)

// EndTxn (26), v0-5. Answered by the transaction coordinator when the outcome is written. The
// markers follow later.
//
// Versions: 2 PRODUCER_FENCED · 3 flexible · 4 TRANSACTION_ABORTABLE · 5 transactions of version 2,
// with an epoch each (KIP-890).
// Needs: WRITE on TransactionalId.
// Differs from Kafka:
//   - Version 5 treats a request as a repetition only if version 5 or the coordinator ended the
//     previous transaction, with transaction.version=2. Kafka does so after any ended transaction,
//     and thereby tells a fenced producer the epoch of its successor.
//   - In version 5, a commit of a transaction that the coordinator has aborted, such as after its
//     timeout, gets PRODUCER_FENCED. Kafka 4.4 returns INVALID_TXN_STATE, which is fatal for
//     clients (KAFKA-20785).
//   - If the next transaction needs a new producer id and the broker has none left, the response
//     waits up to 5 seconds for one.
//   - In version 5, a commit with the epoch of a transaction that the producer itself has aborted
//     also gets PRODUCER_FENCED instead of INVALID_TXN_STATE.

func endTxn(s *Server, c *Call, q *kmsg.EndTxnRequest) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode = int16(code)
		resp.ProducerID = -1
		resp.ProducerEpoch = -1
		return resp
	}
	if !s.mayTxn(c.Session, acl.Write, q.TransactionalID) {
		return failed(protocol.TransactionalIDAuthorizationFailed), nil
	}
	return s.askTxn(q.TransactionalID,
		func(m *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return m.EndTxn(now, t, q)
		}, failed), nil
}
