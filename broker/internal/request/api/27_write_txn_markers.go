package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/security/acl"
)

// WriteTxnMarkers (27), v1-2. Answered by the partition leader.
//
// Versions: 1 flexible · 2 transaction version (KIP-1228).
// Needs: ALTER or CLUSTER_ACTION on Cluster.
// Differs from Kafka:
//   - If any marker of a request has the producer id or epoch -1, no marker is written. Kafka
//     writes those before it.
//   - A partition in an offline log directory gets KAFKA_STORAGE_ERROR instead of
//     UNKNOWN_TOPIC_OR_PARTITION. The coordinator retries after either.

// OffsetMarkers ends transactions in __consumer_offsets. The group coordinator writes these markers
// itself, in order with its own records.
type OffsetMarkers interface {
	// Complete ends a transaction in a partition of __consumer_offsets. It does not block. It calls
	// done once, from any goroutine and possibly before it returns, when the marker is committed or
	// has failed.
	Complete(partition int32, m TxnMarker, done func(protocol.Code))
}

// TxnMarker holds the content of a marker.
type TxnMarker struct {
	ProducerID       int64
	ProducerEpoch    int16
	Commit           bool
	CoordinatorEpoch int32
	Version          int8 // the transaction version
}

func writeTxnMarkers(s *Server, c *Call, q *kmsg.WriteTxnMarkersRequest) (Response, error) {
	code := protocol.None
	if !s.allows(c.Session, acl.Alter, acl.Cluster, acl.ClusterName) && !s.mayCluster(c.Session, acl.ClusterAction) {
		code = protocol.ClusterAuthorizationFailed
	}
	resp, waits := s.writeMarkers(q, code)
	if len(waits) == 0 {
		return resp, nil
	}
	deadline := s.Now().Add(s.forwardTimeout())
	return &Pending{Wait: func(ctx context.Context) (Response, error) {
		s.awaitMarkers(ctx, resp, waits, deadline)
		return resp, nil
	}}, nil
}

// WriteMarkers writes markers for this broker's own transaction coordinator. The markers have their
// offsets when it returns. It calls done once, possibly before that.
func (s *Server) WriteMarkers(q *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse)) {
	resp, waits := s.writeMarkers(q, protocol.None)
	if len(waits) == 0 {
		done(resp)
		return
	}
	deadline := s.Now().Add(s.forwardTimeout())
	respondLater(s.Log, func() Response {
		s.awaitMarkers(context.Background(), resp, waits, deadline)
		done(resp)
		return nil
	})
}

// writeMarkers appends all markers of a request, or answers each with a code.
func (s *Server) writeMarkers(
	request *kmsg.WriteTxnMarkersRequest, all protocol.Code,
) (resp *kmsg.WriteTxnMarkersResponse, waits []markerWait) {
	resp = request.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	img := s.Image()
	hasNoProducer := func(m kmsg.WriteTxnMarkersRequestMarker) bool {
		return m.ProducerID == -1 || m.ProducerEpoch == -1
	}
	if all == protocol.None && slices.ContainsFunc(request.Markers, hasNoProducer) {
		all = protocol.UnknownServerError // Kafka throws an exception without a code here
	}
	places := markerPlaces{resp: resp, producers: map[int64]int{}, topics: map[markerTopic]int{}}
	for i := range request.Markers {
		m := &request.Markers[i]
		marker := TxnMarker{
			ProducerID:       m.ProducerID,
			ProducerEpoch:    m.ProducerEpoch,
			Commit:           m.Committed,
			CoordinatorEpoch: m.CoordinatorEpoch,
			Version:          m.TransactionVersion,
		}
		for j := range m.Topics {
			at, t := places.findTopic(m.ProducerID, m.Topics[j].Topic)
			rt := &resp.Markers[at].Topics[t]
			topic := img.Topic(m.Topics[j].Topic)
			for _, n := range m.Topics[j].Partitions {
				wait := markerWait{producer: at, topic: t, part: len(rt.Partitions)}
				code := all
				if code == protocol.None {
					code = s.writeMarker(topic, n, marker, &wait)
				}
				rt.Partitions = append(rt.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{
						Partition: n,
						ErrorCode: int16(code),
					})
				if wait.done != nil && !wait.settled(&rt.Partitions[wait.part]) {
					waits = append(waits, wait)
				}
			}
		}
	}
	return resp, waits
}

// writeMarker appends a marker to one partition. If the result is not known yet, w will have it.
func (s *Server) writeMarker(
	topic *controller.Topic, n int32, m TxnMarker, w *markerWait,
) protocol.Code {
	part := topic.Partition(n)
	switch {
	case part == nil || !slices.Contains(part.Replicas, s.NodeID):
		return protocol.UnknownTopicOrPartition
	case s.HoldsTxn != nil && s.HoldsTxn(partition.ID{Topic: topic.ID, Partition: n}, m.ProducerID, m.CoordinatorEpoch):
		return protocol.NotLeaderOrFollower
	case topic.Name == offsetsTopic:
		return w.completeOffsets(s, n, m)
	}
	control := record.ControlAbort
	if m.Commit {
		control = record.ControlCommit
	}
	request := partition.AppendRequest{
		Version:     12,
		Acks:        -1,
		Coordinator: true,
		TxnVersion:  m.Version,
		Records: record.Marker(control, m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch,
			s.Now().UnixMilli()),
	}
	var r partition.AppendResult
	s.Replicas.Append(partition.ID{Topic: topic.ID, Partition: n}, &request, &r)
	if r.Ack != nil {
		w.done = r.Ack.Done()
		w.code = r.Ack.Code
	}
	return r.Code
}

// completeOffsets makes the group coordinator write the marker.
func (w *markerWait) completeOffsets(s *Server, n int32, m TxnMarker) protocol.Code {
	if s.OffsetMarkers == nil {
		return protocol.NotLeaderOrFollower
	}
	done := make(chan struct{})
	code := protocol.None
	w.done = done
	w.code = func() protocol.Code { return code }
	s.OffsetMarkers.Complete(n, m, func(c protocol.Code) {
		switch c {
		case protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress,
			protocol.NotCoordinator:
			// the only codes after which the transaction coordinator tries again
			c = protocol.NotLeaderOrFollower
		}
		code = c
		close(done)
	})
	return protocol.None
}
