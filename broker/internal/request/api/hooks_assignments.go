package api

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// ErrOldMetadata closes a connection, after the responses to its earlier requests.
var ErrOldMetadata = errors.New("the client must refresh its metadata, which is from before a reset")

// onListOffsets closes the connection of a client from before a reset whose metadata is outdated. aiokafka repeats
// a failed ListOffsets without a refresh, and sends no Fetch meanwhile. Clients with leader epochs refresh by themselves.
func (s *Server) onListOffsets(c *Call, img *controller.Image, q *kmsg.ListOffsetsRequest) error {
	const firstWithEpochs = 4
	if s.Stale.Generation() == 0 || q.ReplicaID != -1 {
		return nil
	}
	conn := s.beginHooks(c).withTracking(c).tracked
	if conn == nil {
		return nil
	}
	for _, t := range q.Topics {
		topic := img.Topic(t.Topic)
		for i := 0; topic != nil && i < len(t.Partitions); i++ {
			p := topic.Partition(t.Partitions[i].Partition)
			isWrong := p == nil || p.Leader != s.NodeID
			if p == nil && conn.MustRefresh() || isWrong && q.Version < firstWithEpochs && s.Stale.IsFromBeforeReset(conn) {
				return ErrOldMetadata
			}
		}
	}
	return nil
}

// onMetadata reports the numbers of partitions in a response. A consumer from before a reset can see a topic that it
// has created automatically, before the test adds the other partitions.
func (h hooks) onMetadata(w *metadataWork, clientID []byte) {
	if h.s.Stale.Generation() == 0 || w.who.isControl {
		return
	}
	h.s.Stale.Told(string(clientID), w.who, func(topic string) int32 {
		if t := w.img.Topic(topic); t != nil && (w.all != nil || slices.Contains(w.names, topic)) {
			return int32(len(t.Partitions))
		}
		return 0
	})
}

// trackAssignment follows the leader of a classic group through its successful requests. It changes a
// heartbeat's response if the leader must assign the partitions again: see stale.Tracker.MustRejoin.
func (h hooks) trackAssignment(request kmsg.Request, response Response) {
	// Some clients write a wrong version, so that only the fields after the topics are unreadable.
	switch resp := response.(type) {
	case *kmsg.JoinGroupResponse:
		q, topics := request.(*kmsg.JoinGroupRequest), map[string]bool{}
		if q.ProtocolType != "consumer" || len(resp.Members) == 0 {
			return
		}
		for _, m := range resp.Members {
			var subscription kmsg.ConsumerMemberMetadata
			_ = subscription.ReadFrom(m.ProtocolMetadata)
			for _, topic := range subscription.Topics {
				topics[topic] = true
			}
		}
		h.s.Stale.Leads(h.tracked, q.Group, resp.MemberID, slices.Collect(maps.Keys(topics)))
	case *kmsg.SyncGroupResponse:
		q, partitions := request.(*kmsg.SyncGroupRequest), map[string]int32{}
		for _, m := range q.GroupAssignment {
			var assignment kmsg.ConsumerMemberAssignment
			_ = assignment.ReadFrom(m.MemberAssignment)
			for _, t := range assignment.Topics {
				for _, p := range t.Partitions {
					partitions[t.Topic] = max(partitions[t.Topic], p+1)
				}
			}
		}
		if len(q.GroupAssignment) > 0 {
			h.s.Stale.Assigned(h.tracked, q.Group, q.MemberID, partitions)
		}
	case *kmsg.HeartbeatResponse:
		q := request.(*kmsg.HeartbeatRequest)
		if h.s.Stale.MustRejoin(q.Group, q.MemberID, h.s.countPartitions) {
			resp.ErrorCode = int16(protocol.RebalanceInProgress) // a leader's join begins one
		}
	}
}

// WillRebalance reports whether a group is about to rebalance, because a reset has changed its partitions.
func (s *Server) WillRebalance(group string) bool {
	return s.Stale.IsEnabled() && s.Stale.WillRebalance(group, s.countPartitions)
}

// countPartitions returns 0 for a missing topic.
func (s *Server) countPartitions(topic string) int32 {
	if t := s.Image().Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}
