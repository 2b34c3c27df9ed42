package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// markersRequest is the Key of a Send: a request to one broker, with the transactions that it is
// for.
type markersRequest struct {
	request    *kmsg.WriteTxnMarkersRequest
	node       int32
	txns       []markedTxn // in the order of req.Markers
	partitions int
	bytes      int
}

// markedTxn is a transaction in a request, with the round of its markers.
type markedTxn struct {
	txn   *txn
	round uint64
}

const (
	// markRetryMs is the pause before markers are sent again. The broker has not written them, or
	// the partition had no leader.
	markRetryMs = 100
	// maxMarks limits the partitions in a request. A request for a single transaction may have
	// more.
	maxMarks = 1000
)

// startMarks starts a round of markers for a transaction whose outcome is decided.
func (t *txn) startMarks(m *Machine, parts []partition) {
	m.lastRound++
	t.round = m.lastRound
	t.fenced = false
	t.unmarked = len(parts)
	t.marks = t.marks[:0]
	for _, p := range parts {
		t.marks = append(t.marks, mark{partition: p})
	}
}

// decideOutcome writes the decided outcome of a transaction and sends its markers. The response to
// the client and the markers leave when the record is committed.
func (s *step) decideOutcome(t *txn, c *txnChange) {
	s.writeChange(t, c)
	t.startMarks(s.machine, c.partitions)
	s.addMarkers(t, &c.value)
}

// addMarkers adds the missing markers of t to requests, except those that a request already has. If
// no marker is missing, it completes the transaction. The argument v is the value of t, which may
// not be replayed yet.
func (s *step) addMarkers(t *txn, v *value) {
	for i := range t.marks {
		k := &t.marks[i]
		if k.done || k.refused || k.request != nil {
			continue
		}
		node, ok := s.machine.metadata.Leader(k.topic, k.number)
		switch {
		case !ok: // the topic was deleted, and the records of the transaction with it
			t.setMarked(k)
		case node < 0:
			s.retryMarkersAt(t, s.now+markRetryMs)
		default:
			s.addMarker(node, t, v, k)
		}
	}
	s.completeIfMarked(t, v)
}

func (t *txn) setMarked(k *mark) {
	k.done, k.request = true, nil
	t.unmarked--
}

// completeIfMarked writes the end of a transaction if all its markers are written.
func (s *step) completeIfMarked(t *txn, v *value) {
	if t.unmarked == 0 && !t.fenced {
		c := v.completed(s.now)
		s.writeValue(t.id, &c)
	}
}

// addMarker adds one marker to a request to a broker.
func (s *step) addMarker(node int32, t *txn, v *value, k *mark) {
	markersRequest := s.requestFor(node, t)
	ms := markersRequest.request.Markers
	if n := len(markersRequest.txns); n == 0 || markersRequest.txns[n-1].txn != t {
		markersRequest.txns = append(markersRequest.txns, markedTxn{t, t.round})
		markersRequest.bytes += len(t.id) + 100
		ms = append(ms, kmsg.WriteTxnMarkersRequestMarker{ProducerID: v.producerID,
			ProducerEpoch:      v.epoch,
			Committed:          v.state == prepareCommit,
			CoordinatorEpoch:   s.machine.epoch,
			TransactionVersion: int8(v.clientVersion)})
	}
	marker := &ms[len(ms)-1]
	if n := len(marker.Topics); n == 0 || marker.Topics[n-1].Topic != k.topic {
		marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{
			Topic: k.topic,
		})
	}
	topic := &marker.Topics[len(marker.Topics)-1]
	topic.Partitions = append(topic.Partitions, k.number)
	markersRequest.request.Markers = ms
	markersRequest.partitions++
	k.request = markersRequest
}

// requestFor returns a request to a broker that has room for a marker of t. The size is limited
// because one operation completes all transactions of a request.
func (s *step) requestFor(node int32, t *txn) *markersRequest {
	for i, q := range s.requests {
		if q.node != node {
			continue
		}
		if q.txns[len(q.txns)-1].txn == t || q.partitions < maxMarks && q.bytes < fullStep {
			return q
		}
		s.sendMarkers(q)
		s.requests[i] = newMarkersRequest(node)
		return s.requests[i]
	}
	q := newMarkersRequest(node)
	s.requests = append(s.requests, q)
	return q
}

func newMarkersRequest(node int32) *markersRequest {
	q := &markersRequest{node: node, request: kmsg.NewPtrWriteTxnMarkersRequest()}
	q.request.Version = q.request.MaxVersion()
	return q
}

func (s *step) sendMarkers(q *markersRequest) {
	s.effects.Sends = append(s.effects.Sends, coordinator.Send{
		Key:     q,
		Node:    q.node,
		Request: q.request,
	})
}

// sendAllMarkers sends the requests to which an operation has added markers.
func (s *step) sendAllMarkers() {
	for _, q := range s.requests {
		s.sendMarkers(q)
	}
}

// retryMarkersAt sends the missing markers of t again, except those that a request already has.
func (s *step) retryMarkersAt(t *txn, at int64) {
	if !t.queued {
		t.queued = true
		s.machine.retries = append(s.machine.retries, t)
	}
	if !s.machine.retryTimerSet {
		s.machine.retryTimerSet = true
		s.setTimer(timerMarkers, at)
	}
}

// retryMarkers sends the markers that had to wait.
func (s *step) retryMarkers() {
	m := s.machine
	waiting := m.retries
	m.retries, m.retryTimerSet = nil, false
	parts := 0
	for i, t := range waiting {
		if parts >= maxMarks || s.isFull() {
			m.retries = append(m.retries, waiting[i:]...)
			m.retryTimerSet = true
			s.setTimer(timerMarkers, s.now)
			return
		}
		t.queued = false
		if m.txns[t.id] == t && t.state.isPreparing() {
			parts += len(t.marks)
			s.addMarkers(t, &t.value)
		}
	}
}

// handleResponse handles a response. Markers that the response does not mention are sent again.
func (s *step) handleResponse(q *markersRequest, answer any, err error) {
	if resp, ok := answer.(*kmsg.WriteTxnMarkersResponse); ok && err == nil {
		for i := range resp.Markers {
			s.handleMarker(q, i, &resp.Markers[i])
		}
	}
	for i := range q.txns {
		if t := q.currentTxn(i); t != nil {
			s.retryOrComplete(q, t)
		}
	}
}

// currentTxn returns the i-th transaction of a request, or nil if its round is over.
func (q *markersRequest) currentTxn(i int) *txn {
	if t := q.txns[i].txn; t.round == q.txns[i].round && t.state.isPreparing() {
		return t
	}
	return nil
}

// findTxn returns the transaction of a producer, which is the i-th of the request unless the broker
// has changed the order. It returns nil if its round is over.
func (q *markersRequest) findTxn(i int, producerID int64) *txn {
	is := func(m *kmsg.WriteTxnMarkersRequestMarker) bool { return m.ProducerID == producerID }
	if i >= len(q.txns) || !is(&q.request.Markers[i]) {
		i = slices.IndexFunc(q.request.Markers, func(m kmsg.WriteTxnMarkersRequestMarker) bool {
			return is(&m)
		})
	}
	if i < 0 {
		return nil
	}
	return q.currentTxn(i)
}

func (s *step) handleMarker(request *markersRequest, i int, marker *kmsg.WriteTxnMarkersResponseMarker) {
	t := request.findTxn(i, marker.ProducerID)
	if t == nil {
		return
	}
	for _, topic := range marker.Topics {
		for _, p := range topic.Partitions {
			at, ok := slices.BinarySearchFunc(t.marks, partition{topic.Topic, p.Partition},
				func(k mark, p partition) int {
					return k.partition.compare(p)
				})
			if !ok || t.marks[at].request != request {
				continue
			}
			switch k := &t.marks[at]; protocol.Code(p.ErrorCode) {
			case protocol.None, protocol.UnsupportedForMessageFormat, protocol.UnsupportedVersion:
				t.setMarked(k)
			case protocol.InvalidProducerEpoch:
				// The partition has later records of the producer, so this transaction is over
				// there. After a power failure, this coordinator may not know of it. Kafka never
				// completes such a transaction, and the transactional id cannot be used again.
				//
				// If another broker coordinates the transactional id, this one can no longer
				// commit the record that completes the transaction.
				t.setMarked(k)
			case protocol.TransactionCoordinatorFenced:
				// Another broker now coordinates the transactional id, and completes the
				// transaction.
				t.fenced = true
				k.refused = true
				k.request = nil
			}
		}
	}
}

// retryOrComplete completes a transaction after a response, or sends the missing markers again.
// Kafka sends them again after UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER,
// NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS_AFTER_APPEND, REQUEST_TIMED_OUT and KAFKA_STORAGE_ERROR.
// Other errors end the thread that sends its markers; here they are sent again too.
func (s *step) retryOrComplete(q *markersRequest, t *txn) {
	again := false
	for i := range t.marks {
		if k := &t.marks[i]; k.request == q {
			k.request, again = nil, true
		}
	}
	if again {
		s.retryMarkersAt(t, s.now+markRetryMs)
	}
	s.completeIfMarked(t, &t.value)
}
