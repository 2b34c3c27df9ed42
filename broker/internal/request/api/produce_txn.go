package api

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
)

// TxnVerifier asks the transaction coordinator whether an ongoing transaction includes partitions
// (KIP-890).
type TxnVerifier interface {
	// VerifyPartitions does not block. It calls answered once, from any goroutine and possibly
	// before it returns, with a code for each partition. These are the codes of AddPartitionsToTxn,
	// or NETWORK_EXCEPTION if there is no response. q must not be modified after the call.
	VerifyPartitions(q *TxnPartitions, answered func(codes []protocol.Code))
}

// TxnPartitions is a question for a TxnVerifier.
type TxnPartitions struct {
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	// add missing partitions to the transaction, as Produce v12 and later require; otherwise only
	// verify
	Add        bool
	Partitions []TxnPartition
}

// TxnPartition is a partition in a TxnPartitions.
type TxnPartition struct {
	Topic     string
	Partition int32
}

// verification is the state of the verification for one Produce request.
type verification struct {
	question TxnPartitions
	parts    []transactionalBatch // in the order of the request
	refusal  protocol.Code

	answer chan []protocol.Code // nil until the coordinator is asked
}

// transactionalBatch is a partition of the request with a transactional batch.
type transactionalBatch struct {
	topic, part int // the indexes of topic and partition in the request
	asked       int // the index in question.Partitions, or -1 if the coordinator is not asked
	verificationResult
}

// verificationResult is the result of a verification that an append needs.
type verificationResult struct {
	guard   partition.Guard
	code    protocol.Code
	message string
}

// needsCoordinator reports whether the coordinator has to be asked.
func (v *verification) needsCoordinator() bool { return v != nil && len(v.question.Partitions) > 0 }

// resultOf returns the result for a partition, by its indexes in the request.
func (v *verification) resultOf(topic, part int) verificationResult {
	if v == nil {
		return verificationResult{}
	}
	if v.refusal != protocol.None {
		return verificationResult{code: v.refusal}
	}
	for i := range v.parts {
		if p := &v.parts[i]; p.topic == topic && p.part == part {
			return p.verificationResult
		}
	}
	return verificationResult{}
}

// txnProducer identifies the producer of the transactional batches in a request.
type txnProducer struct {
	id    int64
	epoch int16
}

// startVerification starts the verification of all transactional batches in a request. It sets
// o.verification if an append needs a result.
func (o *produceOp) startVerification(call *Call, q *kmsg.ProduceRequest) {
	if o.s.TxnVerifier == nil || !o.isTransactional || o.refusal != protocol.None {
		return
	}
	// A verification changes the partition's state, so a rejected request must not start any.
	producer, isMixed := txnProducer{id: -1}, false
	o.forTransactionalBatches(q, func(_, _ int, b record.Batch) {
		next := txnProducer{b.ProducerID(), b.ProducerEpoch()}
		isMixed = isMixed || producer.id >= 0 && next != producer
		producer = next
	})
	if isMixed {
		o.verification = &verification{refusal: protocol.InvalidProducerIDMapping}
		return
	}
	o.forTransactionalBatches(q, func(i, j int, b record.Batch) { o.addToVerification(call, q, i, j, b) })
}

// forTransactionalBatches calls fn for each transactional batch of a known partition, with the indexes of
// its topic and partition in the request.
func (o *produceOp) forTransactionalBatches(q *kmsg.ProduceRequest, fn func(i, j int, b record.Batch)) {
	for i := range q.Topics {
		topic := o.topics[i].topic
		if o.topics[i].code != protocol.None {
			continue
		}
		for j := range q.Topics[i].Partitions {
			partition := &q.Topics[i].Partitions[j]
			batch, _, err := record.Next(partition.Records)
			if err != nil || !batch.Transactional() || batch.ProducerID() < 0 {
				continue
			}
			if partition.Partition < 0 || int(partition.Partition) >= len(topic.Partitions) {
				continue
			}
			fn(i, j, batch)
		}
	}
}

// addToVerification adds the batch b to o.verification, unless its transaction is already open in
// the partition. The batch is for the j-th partition of the i-th topic in the request. The
// coordinator is asked later, once for the whole request.
func (o *produceOp) addToVerification(call *Call, request *kmsg.ProduceRequest, i, j int, b record.Batch) {
	topic := o.topics[i].topic
	index := request.Topics[i].Partitions[j].Partition
	addsPartitions := call.Header.Version >= 12
	id := partition.ID{Topic: topic.ID, Partition: index}
	guard, code := o.s.startVerification(id, b.ProducerID(), b.ProducerEpoch(),
		b.BaseSequence(), addsPartitions)
	if code == protocol.None && !guard.Needed() {
		return
	}
	if o.verification == nil {
		o.verification = &verification{question: TxnPartitions{
			TransactionalID: *request.TransactionID,
			ProducerID:      b.ProducerID(),
			ProducerEpoch:   b.ProducerEpoch(),
			Add:             addsPartitions,
		}}
	}
	v := o.verification
	batch := transactionalBatch{
		topic:              i,
		part:               j,
		asked:              -1,
		verificationResult: verificationResult{guard: guard, code: code},
	}
	// If transaction.partition.verification.enable is false, the guard alone permits the append.
	if code == protocol.None && (addsPartitions || o.s.verifiesTxns()) {
		batch.asked = len(v.question.Partitions)
		v.question.Partitions = append(v.question.Partitions, TxnPartition{topic.Name, index})
	}
	v.parts = append(v.parts, batch)
}

// startVerification is Replicas.StartVerification, but makes the producer retry while its records could join a transaction
// that has lost its marker.
func (s *Server) startVerification(id partition.ID, producerID int64, epoch int16, seq int32, adds bool) (partition.Guard, protocol.Code) {
	isHeld := s.HoldsTxn != nil && s.HoldsTxn(id, producerID, math.MaxInt32) // first, because a release can end the transaction
	guard, code := s.Replicas.StartVerification(id, producerID, epoch, seq, adds)
	if isHeld && code == protocol.None {
		return partition.Guard{}, protocol.NotEnoughReplicas
	}
	return guard, code
}

// askCoordinator asks the coordinator, and reports whether the answer is already there. That is the
// case if the coordinator is on this broker and has nothing to wait for. The request then need not
// be copied.
func (v *verification) askCoordinator(s *Server, version int16) bool {
	v.answer = make(chan []protocol.Code, 1)
	s.TxnVerifier.VerifyPartitions(&v.question, func(codes []protocol.Code) {
		select {
		case v.answer <- codes:
		default:
		}
	})
	select {
	case codes := <-v.answer:
		v.storeCodes(codes, version)
		return true
	default:
		return false
	}
}

// yieldAfter is how long a large Produce waits for a coordinator while others wait for its memory.
const yieldAfter = time.Second

// waitForCoordinator asks the coordinator and waits for its response, for at most request.timeout.ms.
// held is the pool that has the request's frame, or nil.
func (v *verification) waitForCoordinator(s *Server, version int16, held *budget.Pool) {
	if v.answer == nil && v.askCoordinator(s, version) {
		return
	}
	for left := s.forwardTimeout(); left > 0; left -= yieldAfter {
		select {
		case codes := <-v.answer:
			v.storeCodes(codes, version)
			return
		case <-time.After(min(left, yieldAfter)):
		}
		if held != nil && held.Waiting() > 0 {
			break
		}
	}
	v.storeCodes(nil, version) // the producer retries
}

// storeCodes converts the coordinator's codes to those for the client.
func (v *verification) storeCodes(codes []protocol.Code, version int16) {
	for i := range v.parts {
		p := &v.parts[i]
		if p.asked < 0 {
			continue
		}
		code := protocol.NetworkException
		if p.asked < len(codes) {
			code = codes[p.asked]
		}
		p.code, p.message = produceCode(code, version)
	}
}

// produceCode returns the code for a producer, in terms that its version of Produce can handle. It
// follows Kafka's ReplicaManager and AddPartitionsToTxnManager.
func produceCode(c protocol.Code, version int16) (code protocol.Code, message string) {
	switch c {
	case protocol.ProducerFenced:
		return protocol.InvalidProducerEpoch, ""
	case protocol.TransactionAbortable:
		if version >= 11 {
			return c, ""
		}
		c = protocol.InvalidTxnState
	// an error between brokers, which is not the client's fault
	case protocol.ClusterAuthorizationFailed:
		c = protocol.InvalidTxnState
	case protocol.ConcurrentTransactions:
		if version < 12 {
			return unverified(c)
		}
	case protocol.NetworkException, protocol.CoordinatorLoadInProgress,
		protocol.CoordinatorNotAvailable, protocol.NotCoordinator:
		return unverified(c)
	}
	if c == protocol.InvalidTxnState {
		message = "Partition was not added to the transaction"
	}
	return c, message
}

// unverified replaces a code that older clients do not retry. The new code makes them retry without
// refreshing their metadata.
func unverified(c protocol.Code) (code protocol.Code, message string) {
	return protocol.NotEnoughReplicas, "Unable to verify the partition has been added to the " +
		"transaction. Underlying error: " + c.String()
}

// waitingProduces holds the Produce requests of a connection that wait for a verification or for
// the schema registry, in their order. One goroutine appends them.
type waitingProduces struct {
	mu          sync.Mutex
	queue       []*waitingProduce
	isAppending bool
}

// waitingProduce is one of these requests.
type waitingProduce struct {
	call    *Call
	req     *kmsg.ProduceRequest
	release func() // ends the use of req
	// prepared is nil if the request was not authorized yet, because earlier requests were waiting.
	prepared *produceOp
	op       *produceOp // set when the records are appended
	done     chan struct{}
}

// isBusy reports whether a request must queue behind others. A connection handles its requests one
// at a time.
func (l *waitingProduces) isBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isAppending
}

// produceLater queues a request until the earlier ones are appended, its own partitions are
// verified and its schema ids are known. The connection can read further requests meanwhile.
// prepared is nil, or the operation whose verification has started.
func (s *Server) produceLater(c *Call, q *kmsg.ProduceRequest, prepared *produceOp) (Response, error) {
	req, release, err := retainRequest(c, q)
	if err != nil {
		return nil, err
	}
	call := *c
	call.Header.ClientID = slices.Clone(c.Header.ClientID)
	call.Body = req
	x := &waitingProduce{call: &call, req: req, release: release, prepared: prepared, done: make(chan struct{})}
	held := x.heldBytes()
	acks := req.Acks
	timeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	l := &c.Session.produces
	l.mu.Lock()
	l.queue = append(l.queue, x)
	start := !l.isAppending
	l.isAppending = true
	l.mu.Unlock()
	if start {
		go l.appendAll(s)
	}
	return &Pending{Held: held, Wait: func(ctx context.Context) (Response, error) {
		select {
		case <-x.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if x.op == nil {
			return nil, errNoAnswer
		}
		if acks == 0 {
			return nil, x.op.finishUnacked()
		}
		x.op.wait(ctx, s.Now().Add(timeout))
		return x.op, nil
	}}, nil
}

// retainRequest returns a request that stays valid after the handler returns, until release is
// called. A large one keeps its frame, so that it still counts against the budget.
func retainRequest(c *Call, q *kmsg.ProduceRequest) (_ *kmsg.ProduceRequest, release func(), err error) {
	if room, ok := c.Room.(connRoom); ok {
		if release := room.RetainFrame(); release != nil {
			return q, release, nil
		}
	}
	q, err = copyRequest(q)
	return q, func() {}, err
}

// framePool returns the pool that has the request's frame, or nil if that needs no reservation.
func (x *waitingProduce) framePool(s *Server) *budget.Pool {
	if s.Budget == nil || x.heldBytes() <= UncountedBytes {
		return nil
	}
	return s.Budget.Requests
}

// heldBytes estimates the memory of the request.
func (x *waitingProduce) heldBytes() int {
	n := 0
	for i := range x.req.Topics {
		for j := range x.req.Topics[i].Partitions {
			n += 128 + len(x.req.Topics[i].Partitions[j].Records)
		}
	}
	return n
}

// appendAll appends requests until the queue is empty.
func (l *waitingProduces) appendAll(s *Server) {
	for more := true; more; {
		l.mu.Lock()
		x := l.queue[0]
		l.queue[0] = nil
		l.queue = l.queue[1:]
		l.mu.Unlock()
		x.verifyAndAppend(s)
		x.release()
		x.release = nil // it refers to the frame
		l.mu.Lock()
		if more = len(l.queue) > 0; !more {
			// before the client gets the response, so that its next request is not queued
			l.queue, l.isAppending = nil, false
		}
		l.mu.Unlock()
		close(x.done)
	}
}

// verifyAndAppend verifies and appends one request.
func (x *waitingProduce) verifyAndAppend(s *Server) {
	defer recoverAndLog(s.Log)
	o := x.prepared
	if o == nil {
		o = newProduceOp(s, x.call, x.req)
	}
	if o.verification.needsCoordinator() {
		o.verification.waitForCoordinator(s, x.call.Header.Version, x.framePool(s))
	}
	o.waitForRegistry(x.req)
	o.appendAll(x.call, x.req)
	x.op = o
	// frees the copy, even if the client is slow to read its response
	x.call = nil
	x.req = nil
	x.prepared = nil
}
