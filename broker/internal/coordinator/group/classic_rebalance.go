package group

import (
	"slices"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// rebalanceOrComplete starts a rebalance. If one is in progress, it ends the join phase when all
// members have joined.
func (s classicStep) rebalanceOrComplete() {
	if s.group.state == statePreparing {
		s.completeIfAllJoined()
	} else {
		s.prepareRebalance()
	}
}

// prepareRebalance starts a rebalance. The members learn of it from their heartbeats, and must join
// again within the rebalance time-out.
func (s classicStep) prepareRebalance() {
	c := s.group
	if c.state == stateCompleting {
		for _, m := range c.members {
			m.assignment = nil
		}
		s.answerSyncs(protocol.RebalanceInProgress)
	}
	s.forgetSyncs()
	initial := c.state == stateEmpty
	s.setState(statePreparing)
	if initial {
		c.delayMs = s.machine.cfg.InitialRebalanceDelayMs
		if s.machine.cfg.SparesRegistry && c.protocolType == RegistryProtocol {
			c.delayMs = 0
		}
		c.remainingMs = max(int32(c.rebalanceMs())-c.delayMs, 0)
		s.setJoinTimer(int64(c.delayMs))
	} else if c.allJoined() {
		s.completeJoin()
	} else {
		s.setJoinTimer(c.rebalanceMs())
	}
}

func (s classicStep) setJoinTimer(ms int64) {
	s.setTimer(timer(timerClassicJoin, s.group.id, ""), s.now+ms)
}

// forgetSyncs stops waiting for SyncGroup requests.
func (s classicStep) forgetSyncs() {
	for _, m := range s.group.members {
		m.unsynced = false
	}
	s.group.unsynced = 0
	s.cancelTimer(timer(timerClassicSync, s.group.id, ""))
}

// completeIfAllJoined ends the join phase early if all members have joined. The first rebalance of
// a group never ends early, because more members may follow.
func (s classicStep) completeIfAllJoined() {
	if s.group.state == statePreparing && s.group.previous != stateEmpty && s.group.allJoined() {
		s.completeJoin()
	}
}

// joinExpired handles the end of a join phase. In the first rebalance of a group it extends the
// delay while new members join.
func (s classicStep) joinExpired() {
	c := s.group
	if c.state != statePreparing {
		return
	}
	if c.previous == stateEmpty && c.newMemberAdded && c.remainingMs != 0 {
		c.newMemberAdded = false
		passed := c.delayMs
		c.delayMs = min(s.machine.cfg.InitialRebalanceDelayMs, c.remainingMs)
		c.remainingMs = max(c.remainingMs-passed, 0)
		s.setJoinTimer(int64(c.delayMs))
		return
	}
	s.completeJoin()
}

// completeJoin starts the next generation with the members that have joined. Static members stay in
// the group until their session ends, even if they have not joined.
func (s classicStep) completeJoin() {
	c := s.group
	s.cancelTimer(timer(timerClassicJoin, c.id, ""))
	for _, m := range slices.Clone(c.members) {
		if m.joinRequest.token == 0 && m.instance == nil {
			s.removeMember(m.id)
		} else {
			s.noteAwaited(m)
		}
	}
	if len(c.members) > 0 && !c.electJoined() {
		// Only static members are left, and none has joined. Wait for one of them, or for the end
		// of their sessions.
		s.setJoinTimer(c.rebalanceMs())
		return
	}
	c.newMemberAdded = false
	c.generation++
	if len(c.members) == 0 {
		c.protocol = ""
		c.learnTopics()
		s.setState(stateEmpty)
		s.forgetSyncs()
		s.writeMetadata(c.metadataValue())
		return
	}
	c.protocol = c.selectProtocol()
	c.learnTopics()
	s.setState(stateCompleting)
	for _, m := range c.members {
		s.answerJoin(m, c.joinResponse(m, m.joinRequest.version, c.leader == m.id))
		s.renewSession(m)
		m.isNew, m.unsynced = false, true
	}
	c.unsynced = len(c.members)
	s.setTimer(timer(timerClassicSync, c.id, ""), s.now+c.rebalanceMs())
}

// electJoined makes a member that has joined the leader. It returns false if there is none.
func (c *classicGroup) electJoined() bool {
	if m := c.byID[c.leader]; m != nil && m.joinRequest.token != 0 {
		return true
	}
	for _, m := range c.members {
		if m.joinRequest.token != 0 {
			c.leader = m.id
			return true
		}
	}
	return false
}

// syncExpired removes the members that joined, but did not send SyncGroup, and starts a rebalance.
func (s classicStep) syncExpired() {
	if s.group.state != stateCompleting && s.group.state != stateStable || s.group.unsynced == 0 {
		return
	}
	for _, m := range slices.Clone(s.group.members) {
		if m.unsynced {
			s.removeFor(grouphistory.RebalanceTimeout, m.id, nil)
		}
	}
	s.prepareRebalance()
}

// sessionExpired removes a member without a heartbeat for its session time-out, or a new member id
// that its client has not used. A waiting request counts as a heartbeat.
func (s classicStep) sessionExpired(id string) {
	c := s.group
	_, pending := c.pending[id]
	m := c.byID[id]
	if !pending {
		if m == nil || !m.isNew && (m.joinRequest.token != 0 || m.syncRequest.token != 0) {
			return
		}
	}
	s.removeFor(grouphistory.SessionTimeout, id, nil)
	switch {
	case c.state == statePreparing:
		if c.allJoined() {
			s.completeJoin()
		}
	case !pending && c.state != stateEmpty:
		s.prepareRebalance()
	}
}

// classicExpired handles a timer of a classic group.
func (s *step) classicExpired(g *group, k coordinator.TimerKey) {
	c := s.classicStep(g.classic)
	switch k.Kind {
	case timerClassicSession:
		c.sessionExpired(k.Part)
	case timerClassicJoin:
		c.joinExpired()
	case timerClassicSync:
		c.syncExpired()
	}
}

// loadClassic builds the state of the group from its record. The session of each member starts
// again, because clients may not know the new coordinator yet.
func (s *step) loadClassic(g *group) {
	if g.metadata == nil {
		return
	}
	value, err := decodeGroupValue(g.metadata)
	if err != nil { // cannot happen, because Replay has decoded it
		return
	}
	c := &classicGroup{
		id:         g.id,
		since:      value.since,
		generation: value.generation,
		leader:     stringOrEmpty(value.leader),
		protocol:   stringOrEmpty(value.protocol),
	}
	g.classic = c
	for i := range value.members {
		x := &value.members[i]
		if c.byID[x.id] != nil {
			continue
		}
		member := &classicMember{
			id:          x.id,
			instance:    x.instance,
			clientID:    x.clientID,
			clientHost:  x.clientHost,
			sessionMs:   x.sessionMs,
			rebalanceMs: x.rebalanceMs,
		}
		if member.rebalanceMs == -1 {
			member.rebalanceMs = member.sessionMs
		}
		member.protocols = []classicProtocol{{c.protocol, x.subscription}}
		member.assignment = x.assignment
		c.addMember(member, value.protocolType)
		s.classicStep(c).renewSession(member)
	}
	c.protocolType = value.protocolType
	if len(c.members) > 0 {
		c.state = stateStable
	}
	c.learnTopics()
	if len(c.members) > int(s.machine.cfg.MaxSize) {
		// Members can commit their offsets before the surplus ones are refused.
		s.noteChange(c.id, 0, grouphistory.SettingsChanged, grouphistory.Member{}, nil)
		s.classicStep(c).prepareRebalance()
	}
}

// unloadClassic tells waiting members that this broker is no longer the coordinator.
func (s *step) unloadClassic(g *group) {
	c := s.classicStep(g.classic)
	for _, m := range g.classic.members {
		c.answerJoin(m, joinError(m.joinRequest.version, m.id, protocol.NotCoordinator))
		c.answerSync(m, protocol.NotCoordinator)
	}
}
