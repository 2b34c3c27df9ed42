package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// streamsLeave handles the heartbeat of a member that leaves. A static member may return later.
func (s *step) streamsLeave(r *kmsg.StreamsGroupHeartbeatRequest) (*StreamsHeartbeat, *refusal) {
	group := s.machine.groups[r.Group]
	switch {
	case group == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s not found.", r.Group)
	case group.streams == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s is not a streams group.", r.Group)
	}
	c := group.streams
	if r.ShutdownApplication && c.shutdown == "" {
		c.shutdown = r.MemberID
	}
	m := c.member(r.MemberID)
	if r.InstanceID != nil {
		m = c.staticMember(r.InstanceID)
	}
	switch {
	case m == nil && r.InstanceID == nil:
		return nil, refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
			r.MemberID, r.Group)
	case m == nil:
		return nil, refuse(protocol.UnknownMemberID, "Instance id %s is unknown.", *r.InstanceID)
	case r.InstanceID != nil && m.id != r.MemberID:
		return nil, refuse(protocol.FencedInstanceID,
			"Static member %s with instance id %s was fenced by member %s.", r.MemberID,
			*r.InstanceID, m.id)
	}
	resp := newStreamsResponse(r)
	resp.MemberID, resp.MemberEpoch = r.MemberID, r.MemberEpoch
	reply := &StreamsHeartbeat{Response: resp}
	x := s.streamsStep(c)
	if r.InstanceID == nil || r.MemberEpoch != epochStaticLeave {
		x.fenceMember(m, grouphistory.Left)
		return reply, nil
	}
	// The member keeps its tasks and its session timer. After its return it may commit with any
	// epoch.
	away := m.streamsCurrentValue
	away.epoch = epochStaticLeave
	away.revoking = streamsTasks{}
	away.revokingSince = nil
	away.since = make([]int32, len(away.since))
	x.appendMember(typeStreamsCurrent, m.id, &away)
	return reply, nil
}

// fenceMember removes a member and starts a new epoch for the others.
func (s streamsStep) fenceMember(m *streamsMember, cause grouphistory.Cause) {
	c := s.group
	d := grouphistory.Departure{Member: m.identity(), GroupType: c.kind(), Cause: cause}
	s.noteDeparture(c.id, c.epoch+1, d, m.rebalanceMs, nil)
	for _, kind := range [3]int16{typeStreamsCurrent, typeStreamsTargetMember, typeStreamsMember} {
		s.appendMember(kind, m.id, nil)
	}
	next := c.streamsMetadataValue
	next.epoch++
	s.appendGroup(typeStreamsMetadata, &next)
	if len(c.members) == 1 {
		s.appendGroup(typeStreamsTarget, &consumerTargetValue{epoch: next.epoch, emptySince: s.now})
	}
	s.cancelMemberTimers(m.id)
	delete(c.offsets, m.id)
}

// cancelMemberTimers cancels the timers of a member.
func (s streamsStep) cancelMemberTimers(id string) {
	s.cancelTimer(timer(timerStreamsSession, s.group.id, id))
	s.cancelTimer(timer(timerStreamsRebalance, s.group.id, id))
}

// loadStreams starts the session of each member, and the rebalance time-out of members that must
// give up tasks.
func (s *step) loadStreams(c *streamsGroup) {
	session := int64(s.machine.cfg.Group(c.id).Streams.SessionMs)
	for _, m := range c.members {
		s.setTimer(timer(timerStreamsSession, c.id, m.id), s.now+session)
		if m.state == streamsUnrevoked {
			s.setTimer(timer(timerStreamsRebalance, c.id, m.id), s.now+int64(m.rebalanceMs))
		}
	}
}
