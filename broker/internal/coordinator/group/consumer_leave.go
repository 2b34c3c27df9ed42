package group

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// consumerLeave handles the heartbeat of a member that leaves. A static member may return later.
func (s *step) consumerLeave(
	r *kmsg.ConsumerGroupHeartbeatRequest,
) (*kmsg.ConsumerGroupHeartbeatResponse, *refusal) {
	g := s.machine.groups[r.Group]
	switch {
	case g == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s not found.", r.Group)
	case g.consumer == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s is not a consumer group.", r.Group)
	}
	group := g.consumer
	m := group.member(r.MemberID)
	if r.InstanceID != nil {
		m = group.staticMember(r.InstanceID)
	}
	switch {
	case m == nil && r.InstanceID == nil:
		return nil, refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
			r.MemberID, r.Group)
	case m == nil:
		return nil, refuse(protocol.UnknownMemberID, "Instance id %s is unknown.", *r.InstanceID)
	case r.InstanceID != nil && m.id != r.MemberID:
		return nil, refuseFenced(m, r.MemberID, *r.InstanceID)
	}
	cs := s.consumerStep(group)
	resp := newHeartbeatResponse(r)
	resp.MemberID = &r.MemberID
	resp.MemberEpoch = r.MemberEpoch
	if r.InstanceID == nil || r.MemberEpoch != epochStaticLeave {
		cs.fenceMembers(g, []*consumerMember{m}, grouphistory.Left, nil)
		return resp, nil
	}
	// The member keeps its partitions and its session timer. After its return it may commit them
	// with any epoch.
	away := m.currentValue()
	away.epoch = epochStaticLeave
	away.pendingRevocation = nil
	away.assigned = make([]topicPartitions, len(m.assigned))
	for i, tp := range m.assigned {
		away.assigned[i] = topicPartitions{tp.topic, tp.partitions, make([]int32, len(tp.epochs))}
	}
	cs.appendMember(typeConsumerCurrent, m.id, away)
	return resp, nil
}

// removeMember writes tombstones for the records of a member.
func (s consumerStep) removeMember(id string) {
	s.appendMember(typeConsumerCurrent, id, nil)
	s.appendMember(typeConsumerTargetMember, id, nil)
	s.appendMember(typeConsumerMember, id, nil)
	s.cancelMemberTimers(id)
}

// cancelMemberTimers cancels all timers of a member.
func (s consumerStep) cancelMemberTimers(id string) {
	c := s.group
	for _, kind := range [4]uint8{
		timerConsumerSession, timerConsumerRebalance, timerConsumerSync, timerConsumerJoin,
	} {
		s.cancelTimer(timer(kind, c.id, id))
	}
	delete(c.joinTimers, id)
}

// fenceMembers removes members and starts a new epoch for the others. If all others use the classic
// protocol, the group becomes a classic group.
func (s consumerStep) fenceMembers(g *group, gone []*consumerMember, cause grouphistory.Cause, reason *string) {
	if len(gone) == 0 {
		return
	}
	c := s.group
	for _, m := range gone {
		d := grouphistory.Departure{Member: m.identity(), GroupType: c.kind(), Cause: cause}
		if m.classic != nil {
			d.GroupType = "classic"
		}
		s.noteDeparture(c.id, c.epoch+1, d, m.rebalanceMs, reason)
	}
	if s.mayDowngrade(gone) {
		s.downgrade(g, gone, nil, true)
		return
	}
	topics := maps.Clone(c.topics)
	regexes := map[string]int32{}
	for _, m := range gone {
		s.removeMember(m.id)
		countNames(topics, m.topics, -1)
		if *m.regex != "" {
			regexes[*m.regex]++
		}
	}
	for _, regex := range sortedKeys(regexes) {
		if c.regexes[regex] == regexes[regex] {
			s.appendMember(typeConsumerRegex, regex, nil)
			countRegexMatches(topics, c.resolved[regex].topics, -1)
		}
	}
	s.appendGroup(typeConsumerMetadata, &consumerMetadataValue{
		c.epoch + 1, s.machine.metadataHash(maps.Keys(topics)),
	})
	if len(gone) == len(c.members) {
		s.appendGroup(typeConsumerTarget, &consumerTargetValue{epoch: c.epoch + 1, emptySince: s.now})
	}
}

// consumerExpired handles a timer of a member.
func (s *step) consumerExpired(g *group, k coordinator.TimerKey) {
	c := g.consumer
	if k.Kind == timerConsumerJoin {
		delete(c.joinTimers, k.Part)
	}
	m := c.member(k.Part)
	if m == nil || k.Kind == timerConsumerRebalance && (m.state != memberUnrevoked || m.epoch < 0) {
		return
	}
	s.consumerStep(c).fenceMembers(g, []*consumerMember{m}, timeoutCause(k.Kind == timerConsumerSession), nil)
}

// loadConsumer starts the session of each member, and the rebalance time-out of members that must
// revoke partitions.
func (s *step) loadConsumer(g *group) {
	session := int64(s.machine.cfg.Group(g.id).ConsumerSessionMs)
	for _, m := range g.consumer.members {
		s.setTimer(timer(timerConsumerSession, g.id, m.id), s.now+session)
		if m.state == memberUnrevoked && m.classic == nil { // see reconcileMember
			s.setTimer(timer(timerConsumerRebalance, g.id, m.id), s.now+int64(m.rebalanceMs))
		}
	}
}

// setRejoinTimer sets the time in which a classic member must join again, unless it is already set.
func (s consumerStep) setRejoinTimer(m *consumerMember) {
	c := s.group
	if _, set := c.joinTimers[m.id]; set {
		return
	}
	if c.joinTimers == nil {
		c.joinTimers = map[string]struct{}{}
	}
	c.joinTimers[m.id] = struct{}{}
	s.setTimer(timer(timerConsumerJoin, c.id, m.id), s.now+int64(m.rebalanceMs))
}
