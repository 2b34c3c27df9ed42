package group

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/wire"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// Members that use the classic protocol can be part of a consumer group. Such a member joins, gets
// its assignment with SyncGroup, and learns from its heartbeats that it must join again. The group
// treats it like other members. Its subscription and its partitions come from the protocol metadata
// of consumers.

func (s *step) consumerClassicJoin(
	g *group, t coordinator.Token, c Client, r *kmsg.JoinGroupRequest,
) {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version = r.Version
	if err := s.consumerStep(g.consumer).classicJoin(g, c, r, resp); err != nil {
		s.undoEffects()
		resp = consumerJoinError(r, "", err.code)
	}
	s.reply(t, resp)
}

func (s consumerStep) classicJoin(
	g *group, client Client, r *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse,
) *refusal {
	c := g.consumer
	if s.machine.cfg.ConsumerMigrationPolicy == "disabled" {
		return refuse(protocol.InconsistentGroupProtocol,
			"Cannot join the consumer group %s with the classic protocol because the group "+
				"migration is disabled.", c.id)
	}
	o := &change{consumerStep: s, client: client, reason: r.Reason}
	memberID := r.MemberID
	unknown := r.MemberID == ""
	if unknown {
		memberID = client.NewID
	}
	if err := o.checkCapacity(memberID, r.InstanceID); err != nil {
		return err
	}
	if !c.supportsProtocols(r) {
		return refuse(protocol.InconsistentGroupProtocol,
			"Member %s's protocols are not supported.", memberID)
	}
	if unknown && r.InstanceID == nil && r.Version >= 4 {
		*resp = *consumerJoinError(r, memberID, protocol.MemberIDRequired)
		return nil
	}
	joins := epochJoin
	if r.InstanceID != nil && !unknown {
		joins = epochLeave // this epoch does not create a member: it must exist
	}
	if err := o.openMember(memberID, r.InstanceID, joins,
		[]kmsg.ConsumerGroupHeartbeatRequestTopic{}, true); err != nil {
		return err
	}
	there := c.staticMember(r.InstanceID)
	down := there != nil && o.mayDowngradeFor(there)
	sub, ok := decodeSubscription(r.Protocols[0].Metadata)
	if !ok {
		return refuse(protocol.InconsistentGroupProtocol,
			"Malformed embedded consumer protocol in subscription deserialization.")
	}
	o.updateMember(func(value *consumerMemberValue) { updateFromJoin(value, client, r, sub) })
	if err := o.updateSubscription(); err != nil {
		return err
	}
	owned := s.reportedByName(sub.OwnedPartitions)
	if down {
		if stale := c.assignmentEpoch < o.epoch; !stale {
			o.reconcileMember(c.assignmentEpoch, o.oldTarget(), owned, true)
			s.downgrade(g, nil, o.next, false)
		} else {
			s.noteChange(c.id, o.epoch, grouphistory.Rejoined, o.next.identity(), r.Reason)
			s.downgrade(g, nil, o.next, true)
		}
	} else {
		epoch, target := o.assignIfDue()
		o.reconcileMember(epoch, target, owned, true)
		if err := o.checkSize(); err != nil {
			return err
		}
		o.applySideEffects()
		o.setClassicTimers(o.next, r)
	}
	fillJoinResponse(resp, o.next)
	return nil
}

// consumerJoinError returns an error. Its protocol is null if the version allows that.
func consumerJoinError(
	r *kmsg.JoinGroupRequest, memberID string, code protocol.Code,
) *kmsg.JoinGroupResponse {
	resp := joinError(r.Version, memberID, code)
	if r.Version >= 7 {
		resp.Protocol = nil
	}
	return resp
}

// setClassicTimers sets the timers of a member that has joined and must send SyncGroup next.
func (s consumerStep) setClassicTimers(m *consumerMember, r *kmsg.JoinGroupRequest) {
	c := s.group
	delete(c.joinTimers, m.id)
	s.cancelTimer(timer(timerConsumerJoin, c.id, m.id))
	s.setTimer(timer(timerConsumerSession, c.id, m.id), s.now+int64(r.SessionTimeoutMillis))
	s.setTimer(timer(timerConsumerSync, c.id, m.id), s.now+int64(r.RebalanceTimeoutMillis))
}

func fillJoinResponse(resp *kmsg.JoinGroupResponse, m *consumerMember) {
	kind := "consumer"
	resp.MemberID, resp.Generation = m.id, m.epoch
	resp.ProtocolType = &kind
	resp.Protocol = &m.classic.protocols[0].name
}

// supportsProtocols reports whether the member has a protocol that all classic members support.
func (c *consumerGroup) supportsProtocols(r *kmsg.JoinGroupRequest) bool {
	if r.ProtocolType != "consumer" || len(r.Protocols) == 0 {
		return false
	}
	return slices.ContainsFunc(r.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool {
		return int(c.classicProtocols[p.Name]) == c.classicMembers
	})
}

func updateFromJoin(
	v *consumerMemberValue, client Client, r *kmsg.JoinGroupRequest,
	sub *kmsg.ConsumerMemberMetadata,
) {
	if r.InstanceID != nil {
		v.instanceID = r.InstanceID
	}
	if sub.Rack != nil && *sub.Rack != "" {
		v.rackID = sub.Rack
	}
	if r.RebalanceTimeoutMillis != -1 {
		v.rebalanceMs = r.RebalanceTimeoutMillis
	}
	v.topics = sortedSet(sub.Topics)
	v.regex = &noRegex
	v.clientID, v.clientHost = client.ID, client.Host
	v.classic = &consumerClassicValue{sessionMs: r.SessionTimeoutMillis}
	for _, p := range r.Protocols {
		v.classic.protocols = append(v.classic.protocols, classicProtocol{p.Name, p.Metadata})
	}
}

// reportedByName returns the partitions that a member reports as its own, without deleted topics.
func (s consumerStep) reportedByName(
	list []kmsg.ConsumerMemberMetadataOwnedPartition,
) []topicPartitions {
	var out []topicPartitions
	for _, tp := range list {
		if id, ok := s.machine.metadata.TopicID(tp.Topic); ok {
			out = append(out, topicPartitions{topic: id, partitions: tp.Partitions})
		}
	}
	return sortedOwned(out, 0)
}

// classicMember returns the member that sent a request of the classic protocol.
func (c *consumerGroup) classicMember(
	id string, instanceID *string, generation int32,
) (*consumerMember, protocol.Code) {
	m := c.member(id)
	if instanceID != nil {
		m = c.staticMember(instanceID)
	}
	switch {
	case m == nil:
		return nil, protocol.UnknownMemberID
	case m.id != id:
		return nil, protocol.FencedInstanceID
	case m.classic == nil:
		return nil, protocol.UnknownMemberID
	case m.epoch != generation:
		return nil, protocol.IllegalGeneration
	}
	return m, protocol.None
}

func (s *step) consumerClassicSync(g *group, token coordinator.Token, r *kmsg.SyncGroupRequest) {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.Version = r.Version
	c := g.consumer
	cs := s.consumerStep(c)
	m, code := c.classicMember(r.MemberID, r.InstanceID, r.Generation)
	switch {
	case code != protocol.None:
	case r.ProtocolType != nil && *r.ProtocolType != "consumer", r.Protocol != nil &&
		*r.Protocol != m.classic.protocols[0].name:
		code = protocol.InconsistentGroupProtocol
	case c.assignmentEpoch > m.epoch && m.state != memberUnrevoked:
		cs.setRejoinTimer(m)
		code = protocol.RebalanceInProgress
	default:
		s.cancelTimer(timer(timerConsumerSync, c.id, m.id))
		s.setTimer(timer(timerConsumerSession, c.id, m.id), s.now+int64(m.classic.sessionMs))
		resp.ProtocolType, resp.Protocol = r.ProtocolType, r.Protocol
		resp.MemberAssignment = cs.encodeAssignment(m.assigned,
			subscriptionVersion(m.classic.protocols[0].metadata))
	}
	resp.ErrorCode = int16(code)
	s.reply(token, resp)
}

func (s *step) consumerClassicHeartbeat(g *group, token coordinator.Token, r *kmsg.HeartbeatRequest) {
	resp := kmsg.NewPtrHeartbeatResponse()
	resp.Version = r.Version
	c := g.consumer
	m, code := c.classicMember(r.MemberID, r.InstanceID, r.Generation)
	if code == protocol.None {
		s.setTimer(timer(timerConsumerSession, c.id, m.id), s.now+int64(m.classic.sessionMs))
		if m.epoch < c.assignmentEpoch || m.state == memberUnrevoked ||
			m.state == memberUnreleased && !c.waitsForOthers(m) {
			s.consumerStep(c).setRejoinTimer(m)
			code = protocol.RebalanceInProgress
		}
	}
	resp.ErrorCode = int16(code)
	s.reply(token, resp)
}

// waitsForOthers reports whether another member must still revoke a partition of the member's
// target.
func (c *consumerGroup) waitsForOthers(m *consumerMember) bool {
	for _, tp := range c.targets[m.id] {
		for _, p := range tp.Partitions {
			id := partitionID{tp.Topic, p}
			if !hasPartition(m.assigned, id) && c.owners[id] > 0 {
				return true
			}
		}
	}
	return false
}

func (s *step) consumerClassicLeave(g *group, token coordinator.Token, r *kmsg.LeaveGroupRequest) {
	c := g.consumer
	var results []kmsg.LeaveGroupResponseMember
	var gone []*consumerMember
	var reason *string
	for _, who := range leavingMembers(r) {
		m := c.member(who.MemberID)
		code := protocol.None
		if who.InstanceID != nil {
			m = c.staticMember(who.InstanceID)
		}
		switch {
		case m == nil:
			code = protocol.UnknownMemberID
		case who.InstanceID != nil && who.MemberID != "" && who.MemberID != m.id:
			code = protocol.FencedInstanceID
		case !slices.Contains(gone, m):
			gone, reason = append(gone, m), cmp.Or(reason, who.Reason)
		}
		answer := kmsg.NewLeaveGroupResponseMember()
		answer.MemberID = who.MemberID
		answer.InstanceID = who.InstanceID
		answer.ErrorCode = int16(code)
		results = append(results, answer)
	}
	s.consumerStep(c).fenceMembers(g, gone, grouphistory.Left, reason)
	s.reply(token, leaveResponse(r.Version, results))
}

// Consumers embed ConsumerProtocolSubscription and ConsumerProtocolAssignment in the classic
// protocol. Versions above the highest known one are decoded like that one.

const (
	maxSubscriptionVersion = 3
	maxAssignmentVersion   = 3
)

func subscriptionVersion(b []byte) int16 {
	r := wire.Reader{B: b}
	return r.Int16()
}

func decodeSubscription(b []byte) (*kmsg.ConsumerMemberMetadata, bool) {
	var v kmsg.ConsumerMemberMetadata
	b, ok := knownVersion(b, maxSubscriptionVersion)
	if !ok || v.ReadFrom(b) != nil {
		return nil, false
	}
	return &v, true
}

func decodeAssignment(b []byte) (*kmsg.ConsumerMemberAssignment, bool) {
	var v kmsg.ConsumerMemberAssignment
	b, ok := knownVersion(b, maxAssignmentVersion)
	if !ok || v.ReadFrom(b) != nil {
		return nil, false
	}
	return &v, true
}

// knownVersion replaces the version at the start of b if it is above highest.
func knownVersion(b []byte, highest int16) ([]byte, bool) {
	r := wire.Reader{B: b}
	switch v := r.Int16(); {
	case r.Bad || v < 0:
		return nil, false
	case v > highest:
		b = bytes.Clone(b)
		wire.Append16(b[:0], highest)
	}
	return b, true
}

// encodeAssignment encodes partitions as a ConsumerProtocolAssignment, without deleted topics.
func (s consumerStep) encodeAssignment(list []topicPartitions, version int16) []byte {
	v := kmsg.ConsumerMemberAssignment{Version: min(version, maxAssignmentVersion)}
	for _, tp := range list {
		if name, ok := s.machine.metadata.TopicName(tp.topic); ok {
			v.Topics = append(v.Topics, kmsg.ConsumerMemberAssignmentTopic{
				Topic:      name,
				Partitions: tp.partitions,
			})
		}
	}
	return v.AppendTo(nil)
}
