package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// InitProducerID assigns a producer its id and epoch. This fences all earlier producers with the
// same transactional id.
func (m *Machine) InitProducerID(
	now int64, to coordinator.Token, r *kmsg.InitProducerIDRequest,
) coordinator.Effects {
	s := m.startStep(now)
	q := initRequest{token: to, request: r}
	if code := m.checkInit(r); code != protocol.None {
		s.failInit(&q, code)
	} else {
		s.initProducerID(&q)
	}
	s.sendAllMarkers()
	return s.effects
}

func (m *Machine) checkInit(r *kmsg.InitProducerIDRequest) protocol.Code {
	switch {
	case (r.ProducerID == -1) != (r.ProducerEpoch == -1):
		return protocol.InvalidRequest
	case r.TransactionalID == nil || *r.TransactionalID == "":
		return protocol.InvalidRequest
	case r.TransactionTimeoutMillis <= 0 || r.TransactionTimeoutMillis > m.cfg.MaxTimeoutMs:
		return protocol.InvalidTransactionTimeout
	}
	return protocol.None
}

// initRequest is an InitProducerId request in progress.
type initRequest struct {
	token   coordinator.Token
	request *kmsg.InitProducerIDRequest
}

// keepsID reports whether the producer has an id and epoch already and wants to keep them
// (KIP-360).
func (q *initRequest) keepsID() bool { return q.request.ProducerID != -1 }

func (s *step) failInit(q *initRequest, code protocol.Code) {
	if q.request.Version < 4 && code == protocol.ProducerFenced {
		code = protocol.InvalidProducerEpoch
	}
	s.answerInit(q, code, -1, -1)
}

func (s *step) answerInit(q *initRequest, code protocol.Code, id int64, epoch int16) {
	resp := q.request.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ErrorCode = int16(code)
	resp.ProducerID = id
	resp.ProducerEpoch = epoch
	s.reply(q.token, resp)
}

// waitAndInit runs the request again when there are producer ids.
func (s *step) waitAndInit(q *initRequest) {
	again := *q
	if !s.waitForID(func(s *step) { s.initProducerID(&again) }) {
		s.failInit(q, protocol.CoordinatorLoadInProgress)
	}
}

func (s *step) initProducerID(q *initRequest) {
	id := *q.request.TransactionalID
	t, recovered := s.machine.txns[id], s.machine.cfg.RecoveredProducerID
	switch {
	case t == nil:
		s.initNewID(q, id)
	case t.state.isPreparing():
		s.failInit(q, protocol.ConcurrentTransactions)
	case q.keepsID() && !t.isProducerOf(q.request, recovered):
		s.failInit(q, protocol.ProducerFenced)
	case t.state == ongoing:
		// No client gets the epoch of this fence. The client repeats its request, and gets the next
		// epoch.
		if !s.abortTxn(t) {
			s.waitAndInit(q)
			return
		}
		s.failInit(q, protocol.ConcurrentTransactions)
	case t.epochsExhausted() && (!q.keepsID() || q.request.ProducerEpoch == t.epoch),
		t.producerID < recovered && (!q.keepsID() || q.request.ProducerEpoch == t.epoch ||
			q.request.ProducerEpoch == t.lastEpoch):
		s.replaceProducerID(q, t)
	default:
		s.bumpEpoch(q, t)
	}
}

// isProducerOf reports whether the producer id in the request is that of t, or was that of t before
// replaceProducerID. In the second case the client repeats a request whose response was lost.
func (t *txn) isProducerOf(r *kmsg.InitProducerIDRequest, recovered int64) bool {
	return t.epoch == -1 || r.ProducerID == t.producerID ||
		r.ProducerID == t.previousID && r.ProducerEpoch >= lastEpoch ||
		r.ProducerID == t.previousID && r.ProducerID < recovered && r.ProducerEpoch == t.lastEpoch
}

func (s *step) initNewID(q *initRequest, id string) {
	producerID, ok := s.takeID()
	if !ok {
		s.waitAndInit(q)
		return
	}
	s.writeValue(id, &value{
		producerID: producerID,
		previousID: producerID,
		nextID:     -1,
		timeoutMs:  q.request.TransactionTimeoutMillis,
		state:      empty,
		updatedAt:  s.now,
		startedAt:  -1,
	})
	s.answerInit(q, protocol.None, producerID, 0)
}

// replaceProducerID replaces a producer id whose epochs are used up, or unknown since a recovery.
func (s *step) replaceProducerID(q *initRequest, t *txn) {
	producerID, ok := s.takeID()
	if !ok {
		s.waitAndInit(q)
		return
	}
	c := t.changeForNewProducer(s.now, q.request.TransactionTimeoutMillis)
	c.producerID = producerID
	c.epoch = 0
	c.lastEpoch = -1
	if q.keepsID() {
		c.lastEpoch = q.request.ProducerEpoch
	}
	s.writeChange(t, &c)
	s.answerInit(q, protocol.None, c.producerID, c.epoch)
}

func (s *step) bumpEpoch(q *initRequest, t *txn) {
	c := t.changeForNewProducer(s.now, q.request.TransactionTimeoutMillis)
	switch {
	case t.epochsExhausted():
		// For a producer with an old epoch, Kafka throws an exception here, and its client gets
		// this error.
		s.failInit(q, protocol.UnknownServerError)
		return
	case !q.keepsID():
		c.epoch = t.epoch + 1
		c.lastEpoch = -1
	case t.epoch == -1 || q.request.ProducerEpoch == t.epoch:
		c.epoch, c.lastEpoch = t.epoch+1, t.epoch
	case q.request.ProducerEpoch == t.lastEpoch: // repeated request: keep the epoch
	default:
		s.failInit(q, protocol.ProducerFenced)
		return
	}
	s.writeChange(t, &c)
	s.answerInit(q, protocol.None, c.producerID, c.epoch)
}

// abortTxn aborts a transaction without a request of its producer, by the transaction version of
// the cluster. It returns false if there is no producer id.
func (s *step) abortTxn(t *txn) bool {
	if s.machine.cfg.Version < 2 {
		c := t.fenceProducer(s.now)
		s.decideOutcome(t, &c)
		return true
	}
	next, ok := s.nextID(t)
	if !ok {
		return false
	}
	c := t.endV2(s.now, prepareAbort, next)
	s.decideOutcome(t, &c)
	return true
}

// nextID returns the producer id that follows that of t if this transaction uses the last epoch,
// and -1 otherwise.
func (s *step) nextID(t *txn) (id int64, ok bool) {
	if !t.epochsExhausted() {
		return -1, true
	}
	return s.takeID()
}
