package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeTransactions (65), v0. Answered by the transaction coordinator.
//
// Versions: 0 flexible.
// Needs: DESCRIBE on TransactionalId; topics without DESCRIBE are left out.
// Differs from Kafka: Transactions that do not fit into one response get INVALID_REQUEST. A
// description includes changes that are not replicated yet.

func describeTransactions(s *Server, c *Call, q *kmsg.DescribeTransactionsRequest) (Response, error) {
	call := newWeighedCall(c, len(q.TransactionalIDs), weighTransaction)
	for i, id := range q.TransactionalIDs {
		if !s.mayTxn(c.Session, acl.Describe, id) {
			call.storeResult(i, nil, protocol.TransactionalIDAuthorizationFailed)
			continue
		}
		call.runInTxnPartition(s, i, s.TxnPartition(id),
			func(machine *txn.Machine, now int64, token coordinator.Token) coordinator.Effects {
				return machine.DescribeTransaction(now, token, id)
			})
	}
	return call.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, 0,
			len(outcomes))
		for i := range outcomes {
			x := kmsg.NewDescribeTransactionsResponseTransactionState()
			x.TransactionalID = q.TransactionalIDs[i]
			x.ErrorCode = int16(outcomes[i].code)
			if outcomes[i].code == protocol.None {
				x = *outcomes[i].response.(*kmsg.DescribeTransactionsResponseTransactionState)
			}
			x.Topics = slices.DeleteFunc(x.Topics,
				func(topic kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
					return !s.allows(c.Session, acl.Describe, acl.Topic, topic.Topic)
				})
			resp.TransactionStates = append(resp.TransactionStates, x)
		}
		return resp
	}), nil
}
