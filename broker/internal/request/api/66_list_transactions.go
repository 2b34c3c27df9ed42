package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
	"weir/security/acl"
)

// ListTransactions (66), v0-2. Answered by every broker, for the transactional ids that it
// coordinates.
//
// Versions: 1 duration filter (KIP-994) · 2 pattern of transactional ids (KIP-1152).
// Needs: DESCRIBE on each TransactionalId that is listed.
// Differs from Kafka: Transactions that do not fit into one response get INVALID_REQUEST. The list
// includes changes that are not replicated yet.

func listTransactions(s *Server, c *Call, q *kmsg.ListTransactionsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.ListTransactionsResponse)
	filter, code := txn.NewFilter(q)
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp, nil
	}
	partitions := s.Txns.Partitions()
	call := newWeighedCall(c, len(partitions), weighTransactions)
	for i, p := range partitions {
		call.runInTxnPartition(s, i, p,
			func(machine *txn.Machine, now int64, token coordinator.Token) coordinator.Effects {
				return machine.ListTransactions(now, token, filter)
			})
	}
	return call.respond(func(outcomes []operationResult) Response {
		resp.UnknownStateFilters = filter.Unknown
		for i := range outcomes {
			switch result := &outcomes[i]; result.code {
			case protocol.None:
				for _, state := range result.response.([]kmsg.ListTransactionsResponseTransactionState) {
					if s.allows(c.Session, acl.Describe, acl.TransactionalID, state.TransactionalID) {
						resp.TransactionStates = append(resp.TransactionStates, state)
					}
				}
			// another broker has taken over the partition, and lists its transactions
			case protocol.NotCoordinator:
			default:
				resp.ErrorCode = int16(result.code)
				resp.TransactionStates = nil
				return resp
			}
		}
		return resp
	}), nil
}
