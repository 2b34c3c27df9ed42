package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fault"
)

// subscriber returns the identity of the connection in fault.Subscriptions, which outlives it.
func (s *Session) subscriber() *fault.Connection {
	if s.subscribed == nil {
		s.subscribed = &fault.Connection{}
	}
	return s.subscribed
}

// noteSubscription tells the control API, if there is one, what a member's request says of its topics.
func (s *Server) noteSubscription(c *Call, group, member string, joins bool) {
	if s.Faults == nil {
		return
	}
	// At its first join, a classic member has only the uuid that will end its id.
	r := fault.MemberRequest{Group: group, Member: member[max(len(member)-uuidLength, 0):], Joins: joins}
	switch q := c.Body.(type) {
	case *kmsg.JoinGroupRequest:
		if q.ProtocolType == "consumer" && len(q.Protocols) > 0 {
			var subscription kmsg.ConsumerMemberMetadata
			_ = subscription.ReadFrom(q.Protocols[0].Metadata) // the topics are readable even with a wrong version
			r.Topics = subscription.Topics
		}
	case *kmsg.LeaveGroupRequest:
		r.Leaves = true
	case *kmsg.ConsumerGroupHeartbeatRequest:
		r.Topics, r.Pattern, r.Leaves = q.SubscribedTopicNames, q.SubscribedTopicRegex, q.MemberEpoch < 0
	case *kmsg.ShareGroupHeartbeatRequest:
		r.Topics, r.Leaves = q.SubscribedTopicNames, q.MemberEpoch < 0
	case *kmsg.StreamsGroupHeartbeatRequest:
		if r.Leaves = q.MemberEpoch < 0; q.Topology == nil {
			break
		}
		for _, sub := range q.Topology.Subtopologies {
			r.Topics = append(r.Topics, sub.SourceTopics...)
			for _, t := range sub.RepartitionSourceTopics {
				r.Topics = append(r.Topics, t.Topic)
			}
		}
	}
	s.Faults.Subscriptions.NoteMember(c.Session.subscriber(), r)
}

// noteOffsetFetch tells the control API, if there is one, which topics' offsets a client asks for.
func (s *Server) noteOffsetFetch(c *Call, g *kmsg.OffsetFetchRequestGroup) {
	if s.Faults == nil || c.Session.members.keys != nil { // a member reports its topics itself
		return
	}
	var topics []string
	for _, t := range g.Topics {
		topics = append(topics, t.Topic)
	}
	s.Faults.Subscriptions.NoteOffsetFetch(c.Session.subscriber(), g.Group, topics)
}
