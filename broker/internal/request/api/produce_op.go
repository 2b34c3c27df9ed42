package api

import (
	"context"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// produceOp is the state of one Produce request, from its first append to the last byte of its
// response. It encodes the result of a partition right after the append, and updates it in place if
// the append fails later. Operations are pooled, so that producers cause few allocations.
type produceOp struct {
	s       *Server
	hooks   hooks
	encoder protocol.ProduceEncoder
	frame   []byte        // owned by the encoder
	code    protocol.Code // the first error of a partition
	waits   []produceWait
	leaders []int32 // the leaders that are named in the results

	waiters []partition.Waiter // of the appended records; appendAll wakes them

	// The request is authorized once, before transactional batches are verified.
	isTransactional bool
	refusal         protocol.Code // of the whole request
	message         string        // for the client, if the whole request is refused
	topics          []writableTopic
	verification    *verification // nil if no append needs a result
	schemaChecks    []schemaCheck // only of topics whose records need schema ids

	request partition.AppendRequest
	result  partition.AppendResult
}

// writableTopic is a topic of the request that the client may write to, or the reason why it may
// not.
type writableTopic struct {
	topic *controller.Topic
	code  protocol.Code
}

// produceWait is a pending result, and the position of its partition in the response.
type produceWait struct {
	place int
	ack   partition.Ack
}

// adminClientID is the client id that Kafka allows to write to internal topics
// (AdminUtils.ADMIN_CLIENT_ID).
const adminClientID = "__admin_client"

// pooledProduce is the largest response buffer that is kept in the pool.
const pooledProduce = 64 << 10

var produceOps = sync.Pool{New: func() any { return new(produceOp) }}

// newProduceOp authorizes a request, finds its topics, starts to verify its transaction, and checks
// its schema ids as far as they are known.
func newProduceOp(s *Server, c *Call, q *kmsg.ProduceRequest) *produceOp {
	o := produceOps.Get().(*produceOp)
	o.s, o.hooks = s, s.beginProduce(c)
	o.code = protocol.None
	o.request = partition.AppendRequest{
		Version:    c.Header.Version,
		Acks:       q.Acks,
		InternalOK: string(c.Header.ClientID) == adminClientID,
	}
	o.encoder.Start(c.Header.Version, c.Header.CorrelationID, len(q.Topics))
	o.findTopics(c, q)
	o.startVerification(c, q)
	o.checkSchemas(q)
	return o
}

// findTopics authorizes the request and finds its topics.
func (o *produceOp) findTopics(call *Call, q *kmsg.ProduceRequest) {
	o.isTransactional, o.refusal, o.message = o.s.checkProduce(call, q)
	img := o.s.Image()
	for i := range q.Topics {
		t := writableTopic{code: o.refusal}
		if o.refusal == protocol.None {
			t.topic, t.code = o.s.produceTopic(call, img, q, &q.Topics[i])
		}
		o.topics = append(o.topics, t)
	}
}

// append appends records to one partition and encodes the result. i and j are the indexes of topic
// and partition in the request. It does not append if the topic, its verification or the check of
// the schema ids already has an error.
func (o *produceOp) append(i, j int, part *kmsg.ProduceRequestTopicPartition) {
	topic := o.topics[i].topic
	code := o.topics[i].code
	message := o.message
	var refused []protocol.RecordError
	if code == protocol.None && (part.Partition < 0 || int(part.Partition) >= len(topic.Partitions)) {
		code = protocol.UnknownTopicOrPartition
	}
	result := o.verification.resultOf(i, j)
	if code == protocol.None {
		code, message = result.code, result.message
	}
	if code == protocol.None {
		code, message, refused = o.schemaRefusal(i, j)
	}
	r := &o.result
	if code == protocol.None {
		o.request.Records, o.request.Guard = part.Records, result.guard
		o.s.Replicas.Append(partition.ID{Topic: topic.ID, Partition: part.Partition}, &o.request, r)
	} else {
		*r = partition.AppendResult{
			Code:         code,
			Message:      message,
			BaseOffset:   -1,
			AppendTimeMs: -1,
			LogStart:     -1,
			LeaderID:     -1,
			LeaderEpoch:  -1,
			RecordErrors: refused,
		}
		// the leadership moved before the verification started; without a verification the records
		// cannot be appended
		if code == protocol.NotLeaderOrFollower {
			if now := o.s.Image().TopicByID(topic.ID).Partition(part.Partition); now != nil {
				r.LeaderID, r.LeaderEpoch = now.Leader, now.LeaderEpoch
			}
		}
	}
	o.encodeResult(part.Partition)
}

// encodeResult adds o.result to the response.
func (o *produceOp) encodeResult(index int32) {
	r := &o.result
	out := protocol.ProducePartition{
		Index:           index,
		Code:            r.Code,
		BaseOffset:      r.BaseOffset,
		LogAppendTimeMs: r.AppendTimeMs,
		LogStart:        r.LogStart,
		Message:         r.Message,
		LeaderID:        -1,
		LeaderEpoch:     -1,
		RecordErrors:    r.RecordErrors,
	}
	if r.Code == protocol.NotLeaderOrFollower && o.request.Version >= 10 {
		out.LeaderID, out.LeaderEpoch = r.LeaderID, r.LeaderEpoch
		if r.LeaderID >= 0 && !slices.Contains(o.leaders, r.LeaderID) {
			o.leaders = append(o.leaders, r.LeaderID)
		}
	}
	o.noteError(r.Code)
	place := o.encoder.Partition(&out)
	if r.Ack != nil {
		o.waits = append(o.waits, produceWait{place, r.Ack})
	}
}

func (o *produceOp) noteError(code protocol.Code) {
	if o.code == protocol.None {
		o.code = code
	}
}

// leaderEndpoints returns the addresses of the new leaders that the response names (KIP-951).
func (o *produceOp) leaderEndpoints(img *controller.Image, listener string) []protocol.NodeEndpoint {
	var out []protocol.NodeEndpoint
	for _, id := range o.leaders {
		if host, port, rack, ok := endpoint(img, id, listener); ok {
			n := protocol.NodeEndpoint{ID: id, Host: host, Port: port}
			if rack != nil {
				n.Rack = *rack
			}
			out = append(out, n)
		}
	}
	return out
}

// finishUnacked ends an operation whose client wants no response.
func (o *produceOp) finishUnacked() error {
	failed := o.code != protocol.None
	o.Release()
	if failed { // there is no other way to tell the client
		return errUnacked
	}
	return nil
}

// wait waits for all pending results until the deadline. Partitions without a result by then get
// REQUEST_TIMED_OUT, although their records are in the log.
func (o *produceOp) wait(ctx context.Context, deadline time.Time) {
	ctx, cancel := context.WithTimeout(ctx, deadline.Sub(o.s.Now()))
	defer cancel()
	for _, w := range o.waits {
		if code := outcomeOf(ctx, w.ack); code != protocol.None {
			o.encoder.Fail(w.place, code)
			o.noteError(code)
		}
	}
}

// outcomeOf waits for an acknowledgement until ctx is done, and then returns REQUEST_TIMED_OUT. An
// acknowledgement that has already arrived counts even where ctx is done: a timeout of 0 is enough
// for it.
func outcomeOf(ctx context.Context, ack partition.Ack) protocol.Code {
	select {
	case <-ack.Done():
		return ack.Code()
	default:
	}
	var abandoned <-chan struct{}
	if a, ok := ack.(interface{ Abandoned() <-chan struct{} }); ok {
		abandoned = a.Abandoned()
	}
	select {
	case <-ack.Done():
		return ack.Code()
	case <-abandoned: // the disk is hung, and another replica is about to lead
		return protocol.NotLeaderOrFollower
	case <-ctx.Done():
		return protocol.RequestTimedOut
	}
}

// Stream implements Streamed.
func (o *produceOp) Stream(_ int32, w Sink) error {
	w.Bytes(o.frame)
	return nil
}

// SetThrottle implements Streamed.
func (o *produceOp) SetThrottle(ms int32) { o.encoder.Throttle(ms) }

// Held implements Streamed.
func (o *produceOp) Held() int {
	return int(unsafe.Sizeof(*o)) + len(o.frame) + len(o.waits)*int(unsafe.Sizeof(produceWait{}))
}

// Records implements Streamed.
func (o *produceOp) Records() int { return 0 }

// Release returns the operation to the pool.
func (o *produceOp) Release() {
	large := len(o.frame) > pooledProduce
	clear(o.waits)
	clear(o.topics)
	clear(o.schemaChecks)
	o.schemaChecks = o.schemaChecks[:0]
	o.topics = o.topics[:0]
	o.verification = nil
	o.s, o.hooks = nil, hooks{}
	o.frame = nil
	o.waits = o.waits[:0]
	o.leaders = o.leaders[:0]
	o.request = partition.AppendRequest{}
	o.result = partition.AppendResult{}
	if !large {
		produceOps.Put(o)
	}
}
