package group

import (
	"maps"
	"slices"
	"time"

	"weir/broker/internal/coordinator"
	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// noteDeparture is noteChange for the removal of a member. d has no GroupType if the members are
// not consumers.
func (s *step) noteDeparture(group string, epoch int32, d grouphistory.Departure, pollMs int32, reason *string) {
	s.noteChange(group, epoch, d.Cause, d.Member, reason)
	if h := s.machine.cfg.History; h != nil && d.GroupType != "" {
		d.Reason, d.PollInterval = stringOrEmpty(reason), time.Duration(pollMs)*time.Millisecond
		h.Departed(group, d)
	}
}

// Observe describes the groups of consumers that have members. The reply is a []findings.Group.
func (m *Machine) Observe(now int64, token coordinator.Token) coordinator.Effects {
	return m.ObserveWithTimers(now, token, func(coordinator.TimerKey) (int64, bool) { return 0, false })
}

// ObserveWithTimers is Observe with the time that each member has left.
func (m *Machine) ObserveWithTimers(now int64, token coordinator.Token, remaining coordinator.Remaining) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	var all []findings.Group
	for _, id := range m.groupIDs() {
		g := m.groups[id]
		if g.memberCount() == 0 || len(id) > findings.MaxName {
			continue
		}
		o := observation{g: g, remaining: remaining, machine: m, subscribed: map[string]struct{}{}}
		o.ID, o.IsStable = id, g.protocol().stateName() == "Stable" && m.rebalances[id] == nil
		switch {
		case g.consumer != nil:
			o.addConsumers(g.consumer)
		case g.share != nil:
			o.addShareMembers(g.share)
		case g.streams != nil:
			o.addStreamsMembers(g.streams)
		case g.classic.protocolType == consumerType:
			o.addClassicMembers(g.classic)
		default:
			continue
		}
		for i := range o.Members {
			o.Members[i].IsInherited = m.inherited[memberOfGroup{id, o.Members[i].ID}]
		}
		for topic := range o.subscribed {
			o.Partitions += int(m.metadata.Partitions(topic))
		}
		all = append(all, o.Group)
	}
	s.reply(token, all)
	return s.effects
}

// observation builds the description of one group.
type observation struct {
	findings.Group
	g          *group
	machine    *Machine
	remaining  coordinator.Remaining
	subscribed map[string]struct{}
}

// addMember adds a member. topics must be sorted, and must never change.
func (o *observation) addMember(who grouphistory.Member, id string, instance *string, topics []string) {
	o.Members = append(o.Members, findings.Member{ID: id, Client: findings.Client{ID: who.ClientID, Host: who.Host}, Topics: topics,
		IsStatic: instance != nil})
	if n := len(o.Members); n == 1 || !slices.Equal(topics, o.Members[n-2].Topics) {
		for _, t := range topics {
			o.subscribed[t] = struct{}{}
		}
	}
}

// removedBy limits the time of the last member to that of the timers that are set. part is the
// member's id, or "" for timers of the group.
func (o *observation) removedBy(part string, kinds ...uint8) {
	m := &o.Members[len(o.Members)-1]
	for _, kind := range kinds {
		ms, ok := o.remaining(timer(kind, o.ID, part))
		if d := time.Duration(max(ms, 1)) * time.Millisecond; ok && (m.Remaining == 0 || d < m.Remaining) {
			m.Remaining = d
		}
	}
}

// assign adds partitions that exist to the last member.
func (o *observation) assign(topic string, partitions ...int32) {
	m := &o.Members[len(o.Members)-1]
	id, _ := o.machine.metadata.TopicID(topic)
	n := o.machine.metadata.Partitions(topic)
	for _, p := range partitions {
		a := findings.Assignment{Partition: findings.Partition{Topic: topic, Index: p}, Committed: -1}
		if c := o.g.offsets.get(topic, p); c != nil && (c.topicID == id || c.topicID == protocol.UUID{}) {
			a.Committed, _ = o.machine.limited(topic, c)
		}
		if 0 <= p && p < n {
			m.Assigned = append(m.Assigned, a)
		}
	}
}

func (o *observation) addClassicMembers(c *classicGroup) {
	for _, m := range c.members {
		topics := map[string]struct{}{}
		isKnown := readSubscribedTopics(m.metadata(c.protocol), topics)
		o.addMember(m.identity(), m.id, m.instance, slices.Sorted(maps.Keys(topics)))
		if last := &o.Members[len(o.Members)-1]; m.joinRequest.token != 0 || m.syncRequest.token != 0 {
			last.Remaining, last.IsWaiting = time.Duration(m.sessionMs)*time.Millisecond, true
		} else {
			o.removedBy(m.id, timerClassicSession)
			if m.instance == nil {
				o.removedBy("", timerClassicJoin)
			}
			if m.unsynced {
				o.removedBy("", timerClassicSync)
			}
		}
		a, ok := decodeAssignment(m.assignment)
		o.IsStable = o.IsStable && isKnown && (ok || len(m.assignment) == 0)
		for i := 0; ok && i < len(a.Topics); i++ {
			o.assign(o.subscribedName(a.Topics[i].Topic, topics), a.Topics[i].Partitions...)
		}
	}
}

// subscribedName returns the cluster's name for an assigned topic. A proxy adds a tenant's prefix to the
// group id and the subscription, but not to an assignment before SyncGroup version 5.
func (o *observation) subscribedName(topic string, subscribed map[string]struct{}) string {
	const maxPrefix = 100
	if _, ok := subscribed[topic]; ok {
		return topic
	}
	for i := range min(len(o.ID), maxPrefix) {
		if c := o.ID[i]; c == '.' || c == '-' || c == '_' {
			if _, ok := subscribed[o.ID[:i+1]+topic]; ok {
				return o.ID[:i+1] + topic
			}
		}
	}
	return topic
}

func (o *observation) addConsumers(c *consumerGroup) {
	for _, m := range c.members {
		topics := m.topics
		if *m.regex != "" {
			resolved, ok := c.resolved[*m.regex]
			o.IsStable = o.IsStable && ok
			topics = slices.Compact(slices.Sorted(slices.Values(slices.Concat(topics, resolved.topics))))
		}
		o.addMember(m.identity(), m.id, m.instanceID, topics)
		o.removedBy(m.id, timerConsumerSession, timerConsumerRebalance, timerConsumerJoin, timerConsumerSync)
		for _, tp := range m.assigned {
			if name, ok := o.machine.metadata.TopicName(tp.topic); ok {
				o.assign(name, tp.partitions...)
			}
		}
	}
}

// addShareMembers adds no partitions: members share them, and commit no offsets.
func (o *observation) addShareMembers(c *shareGroup) {
	for _, m := range c.members {
		o.addMember(m.identity(), m.id, nil, m.topics)
		o.removedBy(m.id, timerShareSession)
	}
	clear(o.subscribed)
	o.Partitions = -1
}

// addStreamsMembers adds the source partitions of active tasks. A member without any may be a standby.
func (o *observation) addStreamsMembers(c *streamsGroup) {
	o.Partitions = -1
	if c.topology == nil {
		return
	}
	sources := map[string][]string{}
	for _, s := range c.topology.subtopologies {
		sources[s.id] = slices.Clone(s.sources)
		for _, t := range s.repartitions {
			sources[s.id] = append(sources[s.id], t.name)
		}
	}
	for _, m := range c.members {
		o.addMember(m.identity(), m.id, m.instanceID, nil)
		o.removedBy(m.id, timerStreamsSession, timerStreamsRebalance)
		for _, task := range m.assigned[roleActive] {
			for _, topic := range sources[task.Subtopology] {
				o.assign(topic, task.Partition)
			}
		}
	}
}
