package group

import "weir/internal/report/grouphistory"

// mayDowngrade reports whether the group becomes a classic group without these members, because all
// others use the classic protocol.
func (s consumerStep) mayDowngrade(gone []*consumerMember) bool {
	c := s.group
	classic := c.classicMembers
	left := len(c.members) - len(gone)
	for _, m := range gone {
		if m.classic != nil {
			classic--
		}
	}
	return classic == left && left > 0 && s.downgradeAllowed() &&
		left <= int(s.machine.cfg.MaxSize) && s.fitsClassic()
}

// mayDowngradeFor reports the same for a classic member that replaces a static member.
func (s consumerStep) mayDowngradeFor(replaced *consumerMember) bool {
	c := s.group
	return c.classicMembers == len(c.members)-1 && replaced.classic == nil &&
		s.downgradeAllowed() && len(c.members) <= int(s.machine.cfg.MaxSize) && s.fitsClassic()
}

// fitsClassic reports whether the records of a downgrade fit into one batch. A classic group has
// all subscriptions and assignments in a single record. If the batch were refused, the members
// would have lost their timers.
func (s consumerStep) fitsClassic() bool {
	if s.machine.cfg.MaxBatchBytes == nil {
		return true
	}
	size := 0
	for _, m := range s.group.members {
		size += 1000 + 4*len(s.group.id) // ids, and the tombstones of the member
		if m.classic != nil {
			longest := 0
			for _, p := range m.classic.protocols {
				longest = max(longest, len(p.metadata))
			}
			size += longest
		}
		for _, t := range fromAssignment(s.group.targets[m.id]) {
			name, _ := s.machine.metadata.TopicName(t.topic)
			size += 10 + len(name) + 4*len(t.partitions)
		}
	}
	limit := s.machine.cfg.MaxBatchBytes()
	return limit <= 0 || size <= limit
}

func (s consumerStep) downgradeAllowed() bool {
	policy := s.machine.cfg.ConsumerMigrationPolicy
	return policy == "bidirectional" || policy == "downgrade"
}

// downgrade converts a consumer group to a classic group without the members gone. The member
// joining replaces the static member with the same instance id. The generation is the epoch of the
// group, and the assignments are the targets. So members only need to join again if rebalance is
// set.
func (s consumerStep) downgrade(
	g *group, gone []*consumerMember, joining *consumerMember, rebalance bool,
) {
	c := s.group
	to := newClassicGroup(c.id, s.now)
	to.state = stateStable
	to.generation = c.epoch
	targetOf := map[string]string{}
	left := map[string]bool{}
	for _, member := range gone {
		left[member.id] = true
	}
	if joining != nil {
		replaced := c.staticMember(joining.instanceID)
		left[replaced.id] = true
		targetOf[joining.id] = replaced.id
		c.deleteAllRecords(s, replaced.id, joining.id)
	} else {
		c.deleteAllRecords(s, "", "")
	}
	for _, member := range c.members {
		s.cancelMemberTimers(member.id)
		if !left[member.id] {
			to.addMember(member.toClassic(), consumerType)
			targetOf[member.id] = member.id
		}
	}
	if joining != nil {
		to.addMember(joining.toClassic(), consumerType)
	}
	to.protocol = to.selectProtocol()
	to.learnTopics()
	cs := s.classicStep(to)
	for _, classicMember := range to.members {
		classicMember.assignment = s.encodeAssignment(fromAssignment(c.targets[targetOf[classicMember.id]]),
			subscriptionVersion(classicMember.metadata(to.protocol)))
		cs.renewSession(classicMember)
	}
	cs.writeMetadata(to.metadataValue())
	g.classic = to
	if rebalance {
		cs.prepareRebalance()
	} else {
		s.machine.endRebalance(c.id, grouphistory.Completed)
	}
}

func (m *consumerMember) toClassic() *classicMember {
	return &classicMember{
		id: m.id, instance: m.instanceID, clientID: m.clientID, clientHost: m.clientHost,
		rebalanceMs: m.rebalanceMs, sessionMs: m.classic.sessionMs, protocols: m.classic.protocols,
	}
}
