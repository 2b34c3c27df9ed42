package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// ShareGroupHeartbeat handles a ShareGroupHeartbeat request (76). The reply is a
// *kmsg.ShareGroupHeartbeatResponse.
func (m *Machine) ShareGroupHeartbeat(
	now int64, token coordinator.Token, c Client, r *kmsg.ShareGroupHeartbeatRequest,
) coordinator.Effects {
	s := m.startMemberStep(now, r.GroupID, r.MemberID)
	resp, err := s.shareHeartbeat(c, r)
	if err != nil {
		s.undoEffects()
		resp = newShareHeartbeatResponse(r)
		resp.ErrorCode = int16(err.code)
		resp.ErrorMessage = &err.message
	}
	s.reply(token, resp)
	return s.effects
}

func newShareHeartbeatResponse(
	r *kmsg.ShareGroupHeartbeatRequest,
) *kmsg.ShareGroupHeartbeatResponse {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	resp.Version = r.Version
	return resp
}

func checkShareHeartbeat(r *kmsg.ShareGroupHeartbeatRequest) *refusal {
	invalid := func(message string) *refusal { return &refusal{protocol.InvalidRequest, message} }
	switch {
	case blank(r.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(r.GroupID):
		return invalid("GroupId can't be empty.")
	case r.RackID != nil && blank(*r.RackID):
		return invalid("RackId can't be empty.")
	case r.MemberEpoch == epochJoin && len(r.SubscribedTopicNames) == 0:
		return invalid("SubscribedTopicNames must be set in first request.")
	case r.MemberEpoch < epochLeave:
		return invalid("MemberEpoch is invalid.")
	}
	return nil
}

// shareChange is the heartbeat of one member while it is handled. It has the group before the
// request, and the member before and after the request.
type shareChange struct {
	shareStep
	old, next *shareMember
	epoch     int32            // epoch of the group after this operation
	topics    map[string]int32 // subscriptions after this operation
}

func (s *step) shareHeartbeat(
	client Client, r *kmsg.ShareGroupHeartbeatRequest,
) (*kmsg.ShareGroupHeartbeatResponse, *refusal) {
	if err := checkShareHeartbeat(r); err != nil {
		return nil, err
	}
	if r.MemberEpoch == epochLeave {
		return s.shareLeave(r)
	}
	o := &shareChange{}
	if err := o.openMember(s, r); err != nil {
		return nil, err
	}
	changed := o.updateSubscription(client, r)
	epoch, target := o.assignIfDue()
	o.reconcileMember(epoch, target, changed)
	o.initializePartitions()
	cfg := s.machine.cfg.Group(r.GroupID)
	s.setTimer(timer(timerShareSession, r.GroupID, r.MemberID), s.now+int64(cfg.ShareSessionMs))

	resp := newShareHeartbeatResponse(r)
	resp.MemberID = &o.next.id
	resp.MemberEpoch = o.next.epoch
	resp.HeartbeatIntervalMillis = cfg.ShareHeartbeatMs
	if r.MemberEpoch == epochJoin || r.SubscribedTopicNames != nil ||
		!o.old.assigned.Equal(o.next.assigned) {
		a := kmsg.NewShareGroupHeartbeatResponseAssignment()
		for _, tp := range o.next.assigned {
			p := kmsg.NewShareGroupHeartbeatResponseAssignmentTopicPartition()
			p.TopicID = tp.Topic
			p.Partitions = slices.Clone(tp.Partitions)
			a.TopicPartitions = append(a.TopicPartitions, p)
		}
		resp.Assignment = &a
	}
	return resp, nil
}

// openMember finds the group and the member. It creates them if the member joins.
func (o *shareChange) openMember(s *step, r *kmsg.ShareGroupHeartbeatRequest) *refusal {
	join := r.MemberEpoch == epochJoin
	switch g := s.machine.groups[r.GroupID]; {
	case g == nil && !join && s.machine.dropped[r.GroupID]:
		return refuseDropped(r.GroupID)
	case g == nil && !join:
		return refuse(protocol.GroupIDNotFound, "Share group %s not found.", r.GroupID)
	case g == nil:
		o.shareStep = s.shareStep(newShareGroup(r.GroupID))
	case g.share == nil:
		return refuse(protocol.GroupIDNotFound, "Group %s is not a share group.", r.GroupID)
	default:
		o.shareStep = s.shareStep(g.share)
	}
	o.old = o.group.member(r.MemberID)
	if most := int(s.machine.cfg.ShareMaxSize); o.old == nil && len(o.group.members) >= most {
		return refuse(protocol.GroupMaxSizeReached,
			"The share group has reached its maximum capacity of %d members.", most)
	}
	if o.old == nil {
		if !join {
			return refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
				r.MemberID, r.GroupID)
		}
		o.old = newShareMember(r.MemberID)
		return nil
	}
	switch m := o.old; {
	case r.MemberEpoch > m.epoch:
		return refuse(protocol.FencedMemberEpoch,
			"The share group member has a greater member epoch (%d) than the one known by the "+
				"group coordinator (%d). The member must abandon all its partitions and rejoin.",
			r.MemberEpoch, m.epoch)
	case !join && r.MemberEpoch < m.epoch && r.MemberEpoch != m.previousEpoch:
		return refuse(protocol.FencedMemberEpoch,
			"The share group member has a smaller member epoch (%d) than the one known by the "+
				"group coordinator (%d), and it does not match the previous member epoch (%d). "+
				"The member must abandon all its partitions and rejoin.",
			r.MemberEpoch, m.epoch, m.previousEpoch)
	}
	return nil
}

// updateSubscription writes the member's new subscription, and a new group epoch if the group needs
// a new target. It reports whether there is a new epoch.
func (o *shareChange) updateSubscription(client Client, r *kmsg.ShareGroupHeartbeatRequest) bool {
	next := *o.old
	next.clientID, next.clientHost = client.ID, client.Host
	if r.RackID != nil {
		next.rackID = r.RackID
	}
	if r.SubscribedTopicNames != nil {
		next.topics = sortedSet(r.SubscribedTopicNames)
	}
	o.next = &next
	known := o.group.member(next.id) != nil
	same := slices.Equal(next.topics, o.old.topics)
	if !known || !same || !equalText(next.rackID, o.old.rackID) ||
		next.clientID != o.old.clientID || next.clientHost != o.old.clientHost {
		o.appendMember(typeShareMember, next.id, &next.shareMemberValue)
	}
	o.epoch, o.topics = o.group.epoch, o.group.topics
	bump := !same || o.group.assignmentEpoch >= o.group.epoch && o.hasUnassigned()
	if !bump && o.group.checkedVersion == o.machine.metadata.Version() {
		return false
	}
	if !same {
		o.topics = o.group.topicsWith(o.old, &next)
	}
	hash := o.machine.metadataHash(maps.Keys(o.topics))
	if bump = bump || hash != o.group.metadataHash; bump {
		o.epoch++
		o.appendGroup(typeShareMetadata, &shareMetadataValue{o.epoch, hash})
		cause, member := changeCause(next.identity(), !known, !same, true)
		o.noteChange(o.group.id, o.epoch, cause, member, nil)
	}
	o.group.checkedVersion = o.machine.metadata.Version()
	return bump
}

// topicsWith returns the subscriptions of the group after a member has changed. next is nil for a
// member that leaves.
func (c *shareGroup) topicsWith(old, next *shareMember) map[string]int32 {
	after := shareGroup{topics: maps.Clone(c.topics)}
	if c.member(old.id) != nil {
		after.countTopics(old, -1)
	}
	if next != nil {
		after.countTopics(next, 1)
	}
	return after.topics
}

// hasUnassigned reports whether an initialized partition of a subscribed topic is assigned to no
// member. The group then needs a new epoch. If all partitions are assigned, c.settled saves the
// next check until the group changes.
func (o *shareChange) hasUnassigned() bool {
	c := o.group
	if c.allAssigned || c.empty() || len(c.state.initialized) == 0 {
		return false
	}
	assigned := map[partitionID]struct{}{}
	topics := map[protocol.UUID]int{}
	for _, a := range c.targets {
		for _, tp := range a {
			for _, p := range tp.Partitions {
				id := partitionID{tp.Topic, p}
				if _, ok := assigned[id]; !ok {
					assigned[id] = struct{}{}
					topics[tp.Topic]++
				}
			}
		}
	}
	for _, t := range c.state.initialized {
		if c.topics[t.name] == 0 {
			continue
		}
		if topics[t.id] != len(t.partitions) {
			return true
		}
		for _, p := range t.partitions {
			if _, ok := assigned[partitionID{t.id, p}]; !ok {
				return true
			}
		}
	}
	c.allAssigned = true
	return false
}

// assignIfDue computes a new target if the epoch of the group has increased, and if
// share.assignment.interval.ms has passed since the last one. It returns the target of the member.
func (o *shareChange) assignIfDue() (epoch int32, target assignor.Assignment) {
	c := o.group
	interval := int64(o.machine.cfg.Group(c.id).ShareAssignmentMs)
	if c.assignmentEpoch >= o.epoch ||
		c.assignedAt != 0 && interval != 0 && isRecent(o.now, c.assignedAt, interval) {
		return c.assignmentEpoch, c.targets[o.next.id]
	}
	members := slices.Clone(c.members)
	if i, ok := c.find(o.next.id); ok {
		members[i] = o.next
	} else {
		members = slices.Insert(members, i, o.next)
	}
	spec := assignor.Spec{
		Members:    make([]assignor.Member, len(members)),
		Partitions: o.machine.partitionCount,
	}
	ids := map[*string][]assignor.TopicID{} // by subscription, a slice that members share
	for i, m := range members {
		var first *string
		if len(m.topics) > 0 {
			first = &m.topics[0]
		}
		list, ok := ids[first]
		if !ok {
			list = topicIDs(o.machine.metadata, m.topics, nil)
			ids[first] = list
		}
		spec.Members[i] = assignor.Member{ID: m.id, Topics: list, Target: c.targets[m.id]}
	}
	out := assignor.Simple(spec, func(topic assignor.TopicID) []int32 {
		if i, ok := findShareTopic(c.state.initialized, topic); ok {
			return c.state.initialized[i].partitions
		}
		return nil
	})
	for i, a := range out {
		if id := members[i].id; !hasTarget(c, id) || !a.Equal(c.targets[id]) {
			o.appendMember(typeShareTargetMember, id, &consumerTargetMemberValue{fromAssignment(a)})
		}
		if members[i] == o.next {
			target = a
		}
	}
	o.appendGroup(typeShareTarget, &consumerTargetValue{epoch: o.epoch, timestamp: o.now})
	return o.epoch, target
}

func hasTarget(c *shareGroup, id string) bool {
	_, ok := c.targets[id]
	return ok
}

// reconcileMember moves the member to its target.
func (o *shareChange) reconcileMember(epoch int32, target assignor.Assignment, changed bool) {
	if !changed && o.next.epoch == epoch {
		return
	}
	var want assignor.Assignment
	subscribed := topicIDs(o.machine.metadata, o.next.topics, nil)
	for _, tp := range target {
		if slices.Contains(subscribed, tp.Topic) {
			want = append(want, tp)
		}
	}
	next := *o.next
	next.assigned = want
	if epoch != next.epoch {
		next.previousEpoch = next.epoch
		next.epoch = epoch
		next.state = memberStable
	} else if want.Equal(o.next.assigned) {
		return
	}
	o.next = &next
	o.appendMember(typeShareCurrent, next.id, &shareCurrentValue{
		epoch:         next.epoch,
		previousEpoch: next.previousEpoch,
		state:         next.state,
		assigned:      next.assigned,
	})
}

// shareLeave handles the heartbeat of a member that leaves.
func (s *step) shareLeave(
	r *kmsg.ShareGroupHeartbeatRequest,
) (*kmsg.ShareGroupHeartbeatResponse, *refusal) {
	g := s.machine.groups[r.GroupID]
	switch {
	case g == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s not found.", r.GroupID)
	case g.share == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s is not a share group.", r.GroupID)
	}
	m := g.share.member(r.MemberID)
	if m == nil {
		return nil, refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
			r.MemberID, r.GroupID)
	}
	s.shareStep(g.share).fenceMember(m, grouphistory.Left)
	resp := newShareHeartbeatResponse(r)
	resp.MemberID = &r.MemberID
	resp.MemberEpoch = r.MemberEpoch
	return resp, nil
}

// fenceMember removes a member and starts a new epoch for the others.
func (s shareStep) fenceMember(m *shareMember, cause grouphistory.Cause) {
	c := s.group
	s.noteDeparture(c.id, c.epoch+1, grouphistory.Departure{Member: m.identity(), GroupType: c.kind(), Cause: cause}, 0, nil)
	for _, kind := range [3]int16{typeShareCurrent, typeShareTargetMember, typeShareMember} {
		s.appendMember(kind, m.id, nil)
	}
	s.appendGroup(typeShareMetadata, &shareMetadataValue{
		c.epoch + 1, s.machine.metadataHash(maps.Keys(c.topicsWith(m, nil))),
	})
	if len(c.members) == 1 {
		s.appendGroup(typeShareTarget, &consumerTargetValue{epoch: c.epoch + 1})
	}
	s.cancelTimer(timer(timerShareSession, c.id, m.id))
}

// shareExpired handles the end of a member's session.
func (s *step) shareExpired(c *shareGroup, k coordinator.TimerKey) {
	if m := c.member(k.Part); m != nil {
		s.shareStep(c).fenceMember(m, grouphistory.SessionTimeout)
	}
}

// loadShare starts the session of each member.
func (s *step) loadShare(c *shareGroup) {
	session := int64(s.machine.cfg.Group(c.id).ShareSessionMs)
	for _, m := range c.members {
		s.setTimer(timer(timerShareSession, c.id, m.id), s.now+session)
	}
}
