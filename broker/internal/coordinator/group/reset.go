package group

import (
	"slices"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// ReconnectMs is how long the members of a group need to send a heartbeat to a new coordinator:
// twice the longest default heartbeat interval.
const ReconnectMs = 10_000

// maxDropped limits the groups in Machine.dropped. Tests can use a new group each time.
const maxDropped = 10_000

// DropMembers removes the members for which connected returns false, also static ones, or all
// members if connected is nil. The other members rebalance. The reply is as for Reset.
//
// A member without a connection may be reconnecting: shortly after the election of a coordinator, or if
// wasCut, which may be nil, reports that an injected fault has hit its client. Its session then ends within ReconnectMs,
// unless it sends a heartbeat.
func (m *Machine) DropMembers(
	now int64, t coordinator.Token, connected, wasCut func(group, member string) bool,
) coordinator.Effects {
	s := m.startStep(now)
	done := true
	for _, id := range m.groupIDs() {
		if len(s.buf) > maxSweep {
			done = false
			break
		}
		g := m.groups[id]
		s.dropMembers(g, grouphistory.Evicted, func(sessionTimer uint8, member string) bool {
			if connected != nil && connected(id, member) {
				return false
			}
			if connected != nil && wasCut != nil && wasCut(id, member) {
				s.setTimer(timer(sessionTimer, id, member), now+ReconnectMs)
				return false
			}
			if connected != nil && now < g.reconnectBy {
				s.setTimer(timer(sessionTimer, id, member), g.reconnectBy)
				return false
			}
			if m.dropped == nil || len(m.dropped) >= maxDropped {
				m.dropped = map[string]bool{}
			}
			m.dropped[id] = true
			return true
		})
	}
	s.reply(t, done)
	return s.effects
}

// dropMembers removes the members of a group that drop selects.
func (s *step) dropMembers(g *group, cause grouphistory.Cause, drop func(sessionTimer uint8, member string) bool) {
	switch {
	case g.consumer != nil:
		s.consumerStep(g.consumer).fenceMembers(g, g.consumer.selectMembers(timerConsumerSession, drop),
			cause, nil)
	case g.share != nil:
		x := s.shareStep(g.share)
		gone := g.share.selectMembers(timerShareSession, drop)
		for _, m := range gone {
			x.fenceMember(m, cause)
		}
		if len(gone) > 1 && len(gone) == len(g.share.members) { // each has seen the others remain
			x.appendGroup(typeShareTarget, &consumerTargetValue{epoch: g.share.epoch + 1})
		}
	case g.streams != nil:
		x := s.streamsStep(g.streams)
		gone := g.streams.selectMembers(timerStreamsSession, drop)
		for _, m := range gone {
			x.fenceMember(m, cause)
		}
		if len(gone) > 1 && len(gone) == len(g.streams.members) {
			x.appendGroup(typeStreamsTarget,
				&consumerTargetValue{epoch: g.streams.epoch + 1, emptySince: s.now})
		}
	case g.classic != nil:
		s.classicStep(g.classic).dropClassic(cause, drop)
	}
}

func (l *memberList[M]) selectMembers(sessionTimer uint8, drop func(uint8, string) bool) []M {
	return slices.DeleteFunc(slices.Clone(l.members), func(m M) bool {
		return !drop(sessionTimer, m.memberID())
	})
}

// dropClassic also removes member ids that have not joined yet, because a rebalance waits for them.
func (s classicStep) dropClassic(cause grouphistory.Cause, drop func(sessionTimer uint8, member string) bool) {
	c := s.group
	ids := slices.Concat(sortedKeys(c.byID), sortedKeys(c.pending))
	before := len(c.members)
	for _, id := range ids {
		if drop(timerClassicSession, id) {
			s.removeFor(cause, id, nil)
		}
	}
	switch {
	case len(c.byID)+len(c.pending) == len(ids) && cause == grouphistory.Disconnected: // a periodic check changes nothing
	case c.state == statePreparing && len(c.members) == 0:
		s.completeJoin()
	case c.state == statePreparing:
		s.completeIfAllJoined()
	case len(c.members) < before:
		s.prepareRebalance()
	}
}

// refuseDropped rejects a member whose group a reset has removed with it. Clients join again after
// UNKNOWN_MEMBER_ID, whereas GROUP_ID_NOT_FOUND is fatal for them.
func refuseDropped(group string) *refusal {
	return refuse(protocol.UnknownMemberID, "A reset has removed the member from group %s.", group)
}

// Reset removes all offsets, and all groups without members. Members stay, so that connected
// consumers notice nothing. The reply is true if everything is removed, and false if the caller has
// to repeat the operation.
//
// The share coordinator has to remove the offsets of share groups.
func (m *Machine) Reset(now int64, t coordinator.Token) coordinator.Effects {
	s := m.startStep(now)
	m.resets++
	done := true
	for _, id := range m.groupIDs() {
		if len(s.buf) > maxSweep {
			done = false
			break
		}
		g := m.groups[id]
		s.deleteAllOffsets(g)
		if protocolOf(g).checkDeleteGroup() == protocol.None {
			s.deleteGroup(g)
			delete(m.initializeSent, id)
		} else if g.share != nil {
			s.shareStep(g.share).surviveReset()
		}
	}
	s.reply(t, done)
	return s.effects
}

// surviveReset makes a share group deliver all records that are written after a reset, whatever its
// share.auto.offset.reset is. Invariants:
//
//  1. The group lists only partitions that exist. The share coordinator's reset moves the
//     initialized ones to offset 0, and removes the state of partitions that do not exist.
//  2. The group initializes all other partitions at offset 0, until it or its offsets are deleted.
//     The mark for that is stored, so it outlasts the coordinator.
//
// A group that is already in this state gets no record, so a repeated Reset makes progress.
func (s shareStep) surviveReset() {
	changed := !s.group.state.survivedReset
	existing := func(list []shareTopic) (left []shareTopic) {
		for _, t := range list {
			name, ok := s.machine.metadata.TopicName(t.id)
			if !ok {
				changed = true
				continue
			}
			n, _ := slices.BinarySearch(t.partitions, s.machine.metadata.Partitions(name))
			changed = changed || n < len(t.partitions)
			if n > 0 || len(t.partitions) == 0 { // a topic in deleting has no partitions
				left = append(left, shareTopic{t.id, t.name, t.partitions[:n]})
			}
		}
		return left
	}
	next := shareStateValue{
		initializing:  existing(s.group.state.initializing),
		initialized:   existing(s.group.state.initialized),
		deleting:      existing(s.group.state.deleting),
		survivedReset: true,
	}
	if changed {
		s.appendGroup(typeShareState, &next)
	}
}

// ClassicAssignment summarizes what the leader of a stable classic group of consumers has assigned.
type ClassicAssignment struct {
	Group, Leader string
	Topics        []string         // subscribed
	Partitions    map[string]int32 // for each topic, one more than its highest assigned partition
}

// ClassicAssignments replies with a []ClassicAssignment.
func (m *Machine) ClassicAssignments(now int64, t coordinator.Token) coordinator.Effects {
	s := m.startStep(now)
	var all []ClassicAssignment
	for _, id := range m.groupIDs() {
		c := m.groups[id].classic
		if c == nil || c.state != stateStable || !c.topicsKnown {
			continue
		}
		x := ClassicAssignment{id, c.leader, slices.Clone(c.topics), map[string]int32{}}
		for _, member := range c.members {
			assignment, ok := decodeAssignment(member.assignment)
			for i := 0; ok && i < len(assignment.Topics); i++ {
				topic := &assignment.Topics[i]
				for _, p := range topic.Partitions {
					x.Partitions[topic.Topic] = max(x.Partitions[topic.Topic], p+1)
				}
			}
		}
		all = append(all, x)
	}
	s.reply(t, all)
	return s.effects
}

// InitializedShares returns the initialized partitions of each share group. The reply is a
// map[string]assignor.Assignment.
func (m *Machine) InitializedShares(now int64, t coordinator.Token) coordinator.Effects {
	s := m.startStep(now)
	all := map[string]assignor.Assignment{}
	for id, g := range m.groups {
		if g.share == nil {
			continue
		}
		var list assignor.Assignment
		for _, topic := range g.share.state.initialized {
			list = append(list, assignor.TopicPartitions{Topic: topic.id, Partitions: slices.Clone(topic.partitions)})
		}
		all[id] = list
	}
	s.reply(t, all)
	return s.effects
}

// missingTopics returns the topics in the state of the group that do not exist any more.
func (s shareStep) missingTopics() []DeletedTopic {
	var gone []DeletedTopic
	for _, t := range slices.Concat(s.group.state.initializing, s.group.state.initialized,
		s.group.state.deleting) {
		if _, ok := s.machine.metadata.TopicName(t.id); !ok {
			gone = append(gone, DeletedTopic{Name: t.name, ID: t.id})
		}
	}
	return gone
}
