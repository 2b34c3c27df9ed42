package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fault"
	"weir/broker/internal/request/stale"
	"weir/internal/report/findings"
	"weir/security/acl"
)

// onGroupLookup relates a client, and so its failed requests, to the groups of a FindCoordinator.
func (s *Server) onGroupLookup(c *Call, groups []string) {
	if conn := s.observedConn(c); conn != nil && len(groups) <= maxObservedNames {
		for _, id := range groups {
			if s.allows(c.Session, acl.Describe, acl.Group, id) {
				s.Observer.LookedUpGroup(conn, id)
			}
		}
	}
	if s.Faults != nil && len(groups) == 1 && len(groups[0]) <= findings.MaxName {
		s.Faults.Subscriptions.NoteCoordinatorLookup(c.Session.subscriber(), groups[0])
	}
}

// onTopicLookup tells the control API, if there is one, which topics a Metadata request has asked for in vain.
func (h hooks) onTopicLookup(w *metadataWork, q *kmsg.MetadataRequest) {
	if h.s.Faults != nil && h.observed != nil && 0 < len(w.names) && len(w.names) <= fault.MaxLookupTopics {
		lookup := fault.Lookup{Client: h.observed.Client(), Creates: q.AllowAutoTopicCreation, Topics: w.names}
		h.s.Faults.Subscriptions.NoteLookup(w.who.subscriber(), lookup, func(topic string) bool {
			isAwaited := h.s.savesRetry(w.who) && slices.Contains(w.create, topic) // and so in the response
			return w.img.Topic(topic) != nil || isAwaited || topicNameProblem(topic) != ""
		}, h.s.Now())
	}
}

// beginMemberRequest returns the hooks of a heartbeat or a SyncGroup.
func (s *Server) beginMemberRequest(c *Call) hooks { return s.beginHooks(c).withTracking(c) }

// beginJoinGroup returns the hooks of a JoinGroup, whose protocols can reveal the client's library.
func (s *Server) beginJoinGroup(c *Call, q *kmsg.JoinGroupRequest) hooks {
	h := s.beginMemberRequest(c)
	if h.observed != nil {
		h.observed.Recognize(q, c.Session.usedVersion0)
	}
	return h
}

// onMember reports a member's join or heartbeat, after the checks of its handler.
func (s *Server) onMember(c *Call, group, member string, joins bool) {
	h := s.beginMemberRequest(c)
	if h.observed != nil {
		s.Observer.Member(h.observed, c.Received, group, member, joins)
	}
	if h.tracked != nil {
		s.Stale.Member(h.tracked, group, member, joins, c.Received)
		h.trackSession(c, group, member)
	}
	s.noteSubscription(c, group, member, joins)
}

// trackSession tells the tracker how long a member that loses its connections may return.
func (h hooks) trackSession(c *Call, group, member string) {
	var epoch int32
	// Only a JoinGroup has the timeout. A group's config can raise the other protocols' timeout to its maximum.
	limit := "group.consumer.max.session.timeout.ms"
	switch q := c.Body.(type) {
	case *kmsg.JoinGroupRequest:
		timeout := time.Duration(q.SessionTimeoutMillis) * time.Millisecond
		if q.InstanceID != nil { // it closes without leaving, and the next test's consumer must not inherit its position
			timeout = -1
		}
		h.s.Stale.SessionTimeout(h.tracked, timeout)
		return
	case *kmsg.ConsumerGroupHeartbeatRequest:
		epoch = q.MemberEpoch
	case *kmsg.ShareGroupHeartbeatRequest:
		epoch, limit = q.MemberEpoch, "group.share.max.session.timeout.ms"
	case *kmsg.StreamsGroupHeartbeatRequest:
		epoch, limit = q.MemberEpoch, "group.streams.max.session.timeout.ms"
	}
	h.s.Stale.SessionTimeout(h.tracked, time.Duration(h.s.Config.Int(limit))*time.Millisecond)
	if epoch < 0 {
		h.s.Stale.Left(group, member)
	}
}

// onLeaveGroup reports the members that leave a classic group.
func (s *Server) onLeaveGroup(c *Call, q *kmsg.LeaveGroupRequest) {
	leave := func(member string) {
		if s.Stale.IsEnabled() {
			s.Stale.Left(q.Group, member)
		}
		s.noteSubscription(c, q.Group, member, false)
	}
	leave(q.MemberID)
	for _, m := range q.Members {
		leave(m.MemberID)
	}
}

// subscriber returns the identity of the connection in fault.Subscriptions.
func (s *Session) subscriber() *fault.Connection {
	if s.hooks.subscriber == nil {
		s.hooks.subscriber = &fault.Connection{}
	}
	return s.hooks.subscriber
}

// subscriberName shortens a member id, because at its first join a classic member has only the uuid that will end it.
func subscriberName(member string) string { return member[max(len(member)-uuidLength, 0):] }

// noteAssignment tells the control API the partitions in a successful SyncGroup, and ignores other requests.
func (s *Server) noteAssignment(request kmsg.Request, response Response) {
	resp, ok := response.(*kmsg.SyncGroupResponse)
	if !ok {
		return
	}
	var assignment kmsg.ConsumerMemberAssignment
	_ = assignment.ReadFrom(resp.MemberAssignment) // the topics are readable even with a wrong version
	var all []findings.Partition
	for _, t := range assignment.Topics {
		for _, p := range t.Partitions {
			all = append(all, findings.Partition{Topic: t.Topic, Index: p})
		}
	}
	q := request.(*kmsg.SyncGroupRequest)
	s.Faults.Subscriptions.NoteAssignment(q.Group, subscriberName(q.MemberID), all)
}

// noteSubscription tells the control API, if there is one, what a member's request says of its topics.
func (s *Server) noteSubscription(c *Call, group, member string, joins bool) {
	if s.Faults == nil {
		return
	}
	r := fault.MemberRequest{Group: group, Member: subscriberName(member), Joins: joins}
	if conn := s.observedConn(c); conn != nil {
		r.Client, r.IsNamed = conn.Client(), c.Session.isKnownToPoll()
	}
	switch q := c.Body.(type) {
	case *kmsg.JoinGroupRequest:
		if q.ProtocolType == "consumer" && len(q.Protocols) > 0 {
			var subscription kmsg.ConsumerMemberMetadata
			_ = subscription.ReadFrom(q.Protocols[0].Metadata) // the topics are readable even with a wrong version
			r.Topics, r.At = subscription.Topics, c.Received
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
	if r.Joins || r.Leaves {
		s.Faults.Activity.NoteGroup(group, c.Received)
	}
}

// SkippedByReset returns the partitions in which a group has committed records that it never received because of
// the last reset: see stale.Tracker.Skipped.
func (s *Server) SkippedByReset(group string) []stale.Skip { return s.Stale.Skipped(group) }
