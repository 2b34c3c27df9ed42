package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// EndTxn commits or aborts a transaction. Up to version 4 of the request, the producer keeps its
// epoch. From version 5 on each transaction has its own epoch, and the response has the next one.
func (m *Machine) EndTxn(
	now int64, to coordinator.Token, r *kmsg.EndTxnRequest,
) coordinator.Effects {
	s := m.startStep(now)
	s.endTxn(to, r)
	s.sendAllMarkers()
	return s.effects
}

func (s *step) endTxn(to coordinator.Token, r *kmsg.EndTxnRequest) {
	t := s.machine.knownTxn(r.TransactionalID)
	switch {
	case r.TransactionalID == "":
		s.failEndTxn(to, r, protocol.InvalidRequest)
	case t == nil:
		s.failEndTxn(to, r, protocol.InvalidProducerIDMapping)
	case r.Commit && s.machine.isIncomplete(t): // timerAbort is about to abort it
		s.failEndTxn(to, r, protocol.ProducerFenced)
	case r.Version < 5:
		s.endTxnV1(to, r, t)
	default:
		s.endTxnV2(to, r, t)
	}
}

func (s *step) failEndTxn(to coordinator.Token, r *kmsg.EndTxnRequest, code protocol.Code) {
	if r.Version < 2 && code == protocol.ProducerFenced {
		code = protocol.InvalidProducerEpoch
	}
	s.answerEndTxn(to, r, code, producer{-1, -1})
}

func (s *step) answerEndTxn(
	to coordinator.Token, r *kmsg.EndTxnRequest, code protocol.Code, p producer,
) {
	resp := r.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode = int16(code)
	resp.ProducerID = p.id
	resp.ProducerEpoch = p.epoch
	s.reply(to, resp)
}

// outcomeStates returns the states that a request leads to.
func outcomeStates(commit bool) (prepare, complete state) {
	if commit {
		return prepareCommit, completeCommit
	}
	return prepareAbort, completeAbort
}

// endTxnV1 ends a transaction of version 1. It cannot tell a repeated request from the end of an
// empty transaction.
func (s *step) endTxnV1(to coordinator.Token, r *kmsg.EndTxnRequest, t *txn) {
	prepare, complete := outcomeStates(r.Commit)
	code := protocol.None
	switch {
	case t.producerID != r.ProducerID:
		code = protocol.InvalidProducerIDMapping
	case t.epoch != r.ProducerEpoch:
		code = protocol.ProducerFenced
	case t.state.isPreparing():
		code = protocol.ConcurrentTransactions
	case t.state == ongoing:
		c := t.endV1(s.now, prepare)
		s.decideOutcome(t, &c)
	case t.state != complete:
		code = protocol.InvalidTxnState
	}
	s.failEndTxn(to, r, code)
}

// endTxnV2 ends a transaction of version 2. If the request has the epoch of the previous
// transaction, it is a repeated request, and the response is the same as before.
//
// Kafka 4.4 does this for any transaction that has ended. But a transaction that ended by version 1
// has left its epoch to the next producer, and Kafka tells that epoch to a producer that it has
// fenced. Here the previous transaction must have ended by version 2.
func (s *step) endTxnV2(to coordinator.Token, r *kmsg.EndTxnRequest, t *txn) {
	prepare, complete := outcomeStates(r.Commit)
	ended := t.state == completeCommit || t.state == completeAbort
	// The previous transaction used the last epoch of its producer id.
	rotated := t.previousID == r.ProducerID && r.ProducerEpoch == lastEpoch && t.epoch == 0
	retry := t.clientVersion >= 2 && (rotated || int(t.epoch) == int(r.ProducerEpoch)+1)
	switch {
	// This holds for any producer. The client repeats its request after the end.
	case t.state.isPreparing():
		s.failEndTxn(to, r, protocol.ConcurrentTransactions)
	case t.producerID != r.ProducerID && !rotated:
		s.failEndTxn(to, r, protocol.InvalidProducerIDMapping)
	case t.epoch != r.ProducerEpoch && !(ended && retry):
		s.failEndTxn(to, r, protocol.ProducerFenced)
	case t.state == ongoing:
		s.endTxnNow(to, r, t, prepare, t.startedAt)
	case ended && retry && r.Commit && t.state == completeAbort:
		// A client repeats the outcome that it asked for, so the coordinator has aborted the
		// transaction, such as after its timeout. INVALID_TXN_STATE would be fatal for the
		// application (KAFKA-20785).
		s.failEndTxn(to, r, protocol.ProducerFenced)
	case ended && retry && t.state != complete:
		s.failEndTxn(to, r, protocol.InvalidTxnState)
	case ended && retry:
		s.answerEndTxn(to, r, protocol.None, producer{t.producerID, t.epoch})
	case r.Commit: // the transaction is empty
		s.failEndTxn(to, r, protocol.InvalidTxnState)
	default:
		// The client aborts a transaction that the coordinator does not know. Its records may still
		// arrive at a partition. The next epoch keeps them out.
		s.endTxnNow(to, r, t, prepareAbort, s.now)
	}
}

// endTxnNow ends a transaction of version 2 that started at start.
func (s *step) endTxnNow(
	to coordinator.Token, r *kmsg.EndTxnRequest, t *txn, outcome state, start int64,
) {
	next, ok := s.nextID(t)
	if !ok {
		if !s.waitForID(func(s *step) { s.endTxn(to, r) }) {
			s.failEndTxn(to, r, protocol.CoordinatorLoadInProgress)
		}
		return
	}
	c := t.endV2(s.now, outcome, next)
	c.startedAt = start
	done := c.value.completed(s.now)
	s.decideOutcome(t, &c)
	s.answerEndTxn(to, r, protocol.None, producer{done.producerID, done.epoch})
}
