package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// Produce (0), v0-13. Answered by the partition leader.
//
// Versions: 3 message format v2 · 8 record errors (KIP-467) · 9 flexible · 10 leader hints
// (KIP-951) · 12 implicit AddPartitionsToTxn (KIP-890) · 13 topic ids (KIP-516). Only old
// clients may send versions 0 to 2. Kafka advertises these versions to all clients, and refuses
// them.
// Needs: WRITE on Topic, and WRITE on TransactionalId where a batch is transactional.
// Differs from Kafka:
//   - If the leader changes while a request waits for followers, the response does not name the new
//     leader. The client then asks for metadata.
//   - Records of version 0 to 2 without a whole message get INVALID_RECORD. Kafka 3.9 reports
//     success, but appends nothing.
//   - If the transactional batches of a request have different producer ids or epochs, unknown and
//     unauthorized partitions keep their own error. Kafka returns INVALID_PRODUCER_ID_MAPPING for
//     these, too.

func produce(s *Server, c *Call, q *kmsg.ProduceRequest) (Response, error) {
	mergeProducedPartitions(q)
	if c.Session.produces.isBusy() {
		return s.produceLater(c, q, nil)
	}
	o := newProduceOp(s, c, q)
	if o.needsRegistry() ||
		o.verification.needsCoordinator() && !o.verification.askCoordinator(s, c.Header.Version) {
		return s.produceLater(c, q, o)
	}
	o.appendAll(c, q)
	if q.Acks == 0 {
		return nil, o.finishUnacked()
	}
	if len(o.waits) == 0 {
		return o, nil
	}
	deadline := c.Received.Add(time.Duration(q.TimeoutMillis) * time.Millisecond)
	return &Pending{Held: o.Held(), Wait: func(ctx context.Context) (Response, error) {
		o.wait(ctx, deadline)
		return o, nil
	}}, nil
}

// The work that a waiting Fetch may be delayed by: 64 KiB of records, or 32 appends.
const (
	wakeAfterBytes = 64 << 10
	minAppendBytes = wakeAfterBytes / 32
)

// appendAll appends the records of all partitions and encodes the results.
//
// As in Kafka, it wakes waiting Fetch requests after the appends. A client that is woken by the first
// partition would need a second Fetch for the others.
func (o *produceOp) appendAll(call *Call, q *kmsg.ProduceRequest) {
	o.request.Wake = &o.waiters
	work := 0
	for i := range q.Topics {
		topic := &q.Topics[i]
		o.encoder.Topic(topic.Topic, topic.TopicID, len(topic.Partitions))
		for j := range topic.Partitions {
			n := max(len(topic.Partitions[j].Records), minAppendBytes)
			if work += n; work > wakeAfterBytes {
				o.wakeWaiters()
				work = n
			}
			o.append(i, j, &topic.Partitions[j])
			o.hooks.onAppended(o, q, i, j)
		}
	}
	o.wakeWaiters()
	o.request.Records = nil // the frame must not stay in memory while the response waits
	o.frame = o.encoder.Finish(0, o.leaderEndpoints(o.s.Image(), call.Session.ListenerName))
}

func (o *produceOp) wakeWaiters() {
	for _, w := range o.waiters {
		w.Wake()
	}
	clear(o.waiters)
	o.waiters = o.waiters[:0]
}

// produceTopic finds and authorizes a topic. As in Kafka, a client without the right to write does
// not learn whether the topic exists.
func (s *Server) produceTopic(
	c *Call, img *controller.Image, q *kmsg.ProduceRequest, t *kmsg.ProduceRequestTopic,
) (*controller.Topic, protocol.Code) {
	topic := producedTopic(img, c.Header.Version, t)
	if topic == nil && (c.Header.Version >= 13 ||
		s.allows(c.Session, acl.Write, acl.Topic, t.Topic)) {
		topic = newTopic(s, c, t)
	}
	if topic == nil && c.Header.Version >= 13 {
		return nil, protocol.UnknownTopicID
	}
	name := t.Topic
	if topic != nil {
		name = topic.Name
	}
	switch {
	case !s.may(c.Session, acl.Write, acl.Topic, name):
		return nil, protocol.TopicAuthorizationFailed
	case topic == nil:
		return nil, protocol.UnknownTopicOrPartition
	case q.Acks < -1 || q.Acks > 1:
		return nil, protocol.InvalidRequiredAcks
	}
	return topic, protocol.None
}

func producedTopic(img *controller.Image, version int16, t *kmsg.ProduceRequestTopic) *controller.Topic {
	if version >= 13 {
		return img.TopicByID(t.TopicID)
	}
	return img.Topic(t.Topic)
}

// newTopic returns a topic that this node has not heard of before, or nil if it does not arrive in
// time.
func newTopic(s *Server, c *Call, t *kmsg.ProduceRequestTopic) (topic *controller.Topic) {
	s.catchUp(c, func(img *controller.Image) bool {
		topic = producedTopic(img, c.Header.Version, t)
		return topic != nil
	})
	return topic
}

// endpoint returns the address of a broker on a listener.
func endpoint(
	img *controller.Image, id int32, listener string,
) (host string, port int32, rack *string, ok bool) {
	b := img.Broker(id)
	if b == nil || b.Fenced {
		return "", 0, nil, false
	}
	for i := range b.Endpoints {
		if e := &b.Endpoints[i]; e.Name == listener {
			if b.Rack != "" {
				rack = &b.Rack
			}
			return e.Host, e.Port, rack, true
		}
	}
	return "", 0, nil, false
}
