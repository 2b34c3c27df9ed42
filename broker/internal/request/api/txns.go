package api

import (
	"context"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
	"weir/security/acl"
)

// Txns is the part of the transaction coordinator that runs on this broker; coordinator.Runtime
// implements it.
type Txns interface {
	// Do runs an operation in a partition of __transaction_state. It calls done once, possibly
	// before it returns.
	Do(partition int32, op coordinator.Operation[*txn.Machine], done coordinator.Done)
	// Partitions returns the partitions that this broker coordinates, loaded or not.
	Partitions() []int32
	// Wait returns when the partition has loaded or is no longer coordinated here, or with an error
	// when ctx is done.
	Wait(ctx context.Context, partition int32) error
}

// txnTopic holds the state of transactions.
const txnTopic = "__transaction_state"

// TxnPartition returns the partition of __transaction_state for a transactional id.
func (s *Server) TxnPartition(id string) int32 {
	return keyPartition(id, s.coordinatorPartitions(txnTopic, "transaction.state.log.num.partitions"))
}

// runInTxnPartition runs the i-th operation in a partition of __transaction_state.
func (a *coordinatorCall) runInTxnPartition(
	s *Server, i int, partition int32, op coordinator.Operation[*txn.Machine],
) {
	if a.weigh != nil && !a.isReserved {
		a.repeats = append(a.repeats, func() { a.runInTxnPartition(s, i, partition, op) })
	}
	s.Txns.Do(partition, limitResults(a, op), func(response any, err error) {
		a.storeResult(i, response, s.CoordinatorCode(err))
	})
}

// askTxn runs one operation on a transactional id. It answers with the coordinator's result, or
// calls failed with a code.
func (s *Server) askTxn(
	id string, op coordinator.Operation[*txn.Machine],
	failed func(code protocol.Code) Response,
) Response {
	a := newCoordinatorCall(1)
	a.runInTxnPartition(s, 0, s.TxnPartition(id), op)
	return a.respond(func(outcomes []operationResult) Response {
		if o := &outcomes[0]; o.code == protocol.None {
			return o.response
		}
		return failed(outcomes[0].code)
	})
}

// mayTxn reports whether the session may do an operation on a transactional id.
func (s *Server) mayTxn(who *Session, op acl.Operation, id string) bool {
	return s.may(who, op, acl.TransactionalID, id)
}

// fencedCode returns the replacement for PRODUCER_FENCED in versions that do not know this code.
func fencedCode(version int16, code protocol.Code) protocol.Code {
	if version < 2 && code == protocol.ProducerFenced {
		return protocol.InvalidProducerEpoch
	}
	return code
}

// verifiesTxns reports whether the transaction coordinator is asked before a transactional batch is
// appended. It is always asked for clients that let the broker add partitions to their
// transactions.
func (s *Server) verifiesTxns() bool {
	l := s.layers(s.Image())
	return l.Bool("transaction.partition.verification.enable")
}
