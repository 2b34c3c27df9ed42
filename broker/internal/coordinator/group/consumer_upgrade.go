package group

import (
	"maps"
	"slices"

	"weir/protocol"
)

// upgradeClassic converts a classic group of consumers to a consumer group while its members
// continue to work. Each member keeps its partitions, and its generation becomes its member epoch.
// Until the records are replayed, the new group exists only in o.
func (o *change) upgradeClassic(g *group) *refusal {
	from := g.classic
	cannot := func(why string) *refusal {
		return refuse(protocol.GroupIDNotFound,
			"Cannot upgrade classic group %s to consumer group because %s", g.id, why)
	}
	switch policy := o.machine.cfg.ConsumerMigrationPolicy; {
	case policy != "bidirectional" && policy != "upgrade":
		return cannot("online upgrade is disabled.")
	case from.protocolType != consumerType:
		return cannot("the group does not use the consumer embedded protocol.")
	case len(from.members) > int(o.machine.cfg.ConsumerMaxSize):
		return cannot("the group size exceeds the consumer group maximum size.")
	case from.protocol == "":
		// The first rebalance has not ended. Kafka finds no protocol name and fails with this
		// message.
		return refuse(protocol.UnknownServerError, "No value present")
	}
	c := newConsumerGroup(g.id)
	c.epoch, c.assignmentEpoch = from.generation, from.generation
	for _, classicMember := range from.members {
		member, custom, ok := o.fromClassic(classicMember, from)
		switch {
		case custom:
			return cannot("an unsupported custom assignor is in use. Please refer to the " +
				"documentation or switch to a default assignor before re-attempting the upgrade.")
		case !ok:
			return cannot("the embedded consumer protocol is malformed.")
		}
		c.targets[classicMember.id] = toAssignment(member.assigned)
		c.replaceMember(nil, member)
	}
	c.metadataHash = o.machine.metadataHash(maps.Keys(c.topics))
	o.group, o.oldClassic = c, from
	o.deleteClassic(g.id)
	o.appendAllRecords()
	for _, consumerMember := range c.members {
		o.setTimer(timer(timerConsumerSession, c.id, consumerMember.id), o.now+int64(consumerMember.classic.sessionMs))
	}
	return nil
}

// fromClassic converts a classic member. If custom is set, its assignor has stored user data that
// the conversion would lose.
func (s consumerStep) fromClassic(
	m *classicMember, from *classicGroup,
) (out *consumerMember, custom, ok bool) {
	out = newConsumerMember(m.id)
	out.epoch, out.previousEpoch = from.generation, from.generation
	if len(m.assignment) > 0 {
		a, ok := decodeAssignment(m.assignment)
		if !ok {
			return nil, false, false
		}
		if len(a.UserData) > 0 {
			return nil, true, false
		}
		var list []topicPartitions
		for _, t := range a.Topics {
			if id, ok := s.machine.metadata.TopicID(t.Topic); ok {
				list = append(list, topicPartitions{topic: id, partitions: t.Partitions})
			}
		}
		out.assigned = sortedOwned(list, from.generation)
	}
	sub, ok := decodeSubscription(m.metadata(from.protocol))
	if !ok {
		return nil, false, false
	}
	if sub.Rack != nil && *sub.Rack != "" {
		out.rackID = sub.Rack
	}
	out.instanceID = m.instance
	out.clientID = m.clientID
	out.clientHost = m.clientHost
	out.rebalanceMs = m.rebalanceMs
	out.topics = sortedSet(sub.Topics)
	out.classic = &consumerClassicValue{
		sessionMs: m.sessionMs,
		protocols: slices.Clone(m.protocols),
	}
	return out, false, true
}

// appendAllRecords writes all records of a group.
func (s consumerStep) appendAllRecords() {
	c := s.group
	for _, m := range c.members {
		s.appendMember(typeConsumerMember, m.id, &m.consumerMemberValue)
	}
	s.appendGroup(typeConsumerMetadata, &consumerMetadataValue{c.epoch, c.metadataHash})
	for _, m := range c.members {
		s.appendMember(typeConsumerTargetMember, m.id,
			&consumerTargetMemberValue{fromAssignment(c.targets[m.id])})
	}
	s.appendGroup(typeConsumerTarget, &consumerTargetValue{epoch: c.assignmentEpoch, timestamp: c.assignedAt})
	for _, m := range c.members {
		s.appendMember(typeConsumerCurrent, m.id, m.currentValue())
	}
}

// endClassicRequests fails the waiting requests of the classic group. The members then join again,
// as members of the consumer group.
func (o *change) endClassicRequests() {
	s := o.classicStep(o.oldClassic)
	for _, m := range o.oldClassic.members {
		s.answerJoin(m, joinError(m.joinRequest.version, m.id, protocol.RebalanceInProgress))
		s.answerSync(m, protocol.RebalanceInProgress)
	}
	s.cancelTimers()
}

// cancelTimers cancels all timers of a classic group.
func (s classicStep) cancelTimers() {
	for _, m := range s.group.members {
		s.cancelTimer(timer(timerClassicSession, s.group.id, m.id))
	}
	for _, id := range sortedKeys(s.group.pending) {
		s.cancelTimer(timer(timerClassicSession, s.group.id, id))
	}
	s.cancelTimer(timer(timerClassicJoin, s.group.id, ""))
	s.cancelTimer(timer(timerClassicSync, s.group.id, ""))
}
