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

// onListOffsets closes the connection of a client that must refresh its metadata, if it asks for a partition that
// a reset has removed. aiokafka repeats that request without a refresh, and sends no Fetch meanwhile.
func (s *Server) onListOffsets(c *Call, img *controller.Image, q *kmsg.ListOffsetsRequest) error {
	conn := c.Session.hooks.tracked
	if !conn.HasStale() {
		return nil
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			if topic := img.Topic(t.Topic); topic != nil && topic.Partition(p.Partition) == nil && conn.MustRefresh() {
				return ErrOldMetadata
			}
		}
	}
	return nil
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
