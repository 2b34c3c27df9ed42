package group

import (
	"slices"
	"time"

	"weir/internal/report/grouphistory"
)

// History receives the rebalances that have ended. Its methods must not call the machine.
type History interface {
	Add(group string, r grouphistory.Rebalance)
	// Departed is called when a group of consumers removes a member.
	Departed(group string, d grouphistory.Departure)
	// Forget is called when a group is deleted.
	Forget(group string)
}

// rebalance is a rebalance in progress. It is soft state, and affects no decision.
type rebalance struct {
	grouphistory.Rebalance
	longestMs int64 // the wait for WaitedFor

	// Only for the protocols in which the coordinator assigns.
	epoch        int32               // of the group after the newest change
	changed      int64               // the time of the newest change
	reachedAll   int32               // an epoch that all members are known to have reached
	cursor       string              // the member at which the last search stopped
	awaited      grouphistory.Member // the member at the cursor if it has not reached the epoch, or zero
	awaitedSince int64
}

// noteWait keeps the member with the longest wait. The last one would mislead: after a stuck member
// is removed, the group waits briefly for the healthy ones.
func (r *rebalance) noteWait(member grouphistory.Member, ms int64) {
	if member.ID != "" && ms > 0 && ms >= r.longestMs {
		r.WaitedFor, r.longestMs = member, ms
	}
}

// noteChange starts a rebalance, or counts a change as part of the one in progress. epoch is the
// group's next one, or 0 for a classic group. The operation must not be undone afterwards.
func (s *step) noteChange(
	group string, epoch int32, cause grouphistory.Cause, member grouphistory.Member, reason *string,
) {
	m := s.machine
	if m.cfg.History == nil {
		return
	}
	r := m.rebalances[group]
	if r != nil {
		r.Further++
		if cause.IsLoss() && r.LostCause == "" {
			r.Lost, r.LostCause = member, cause
		}
	} else {
		r = &rebalance{Rebalance: grouphistory.Rebalance{
			Began: time.UnixMilli(s.now).UTC(), Cause: cause, Member: member,
			Reason: grouphistory.Clip(stringOrEmpty(reason)),
		}}
		m.rebalances[group] = r
	}
	r.epoch, r.changed = epoch, s.now
}

// endRebalance passes the rebalance in progress to the history, if there is one.
func (m *Machine) endRebalance(group string, state grouphistory.State) {
	r := m.rebalances[group]
	if r == nil {
		return
	}
	delete(m.rebalances, group)
	r.State, r.DurationMs = state, m.step.now-r.Began.UnixMilli()
	m.cfg.History.Add(group, r.Rebalance)
}

// RunningRebalance returns the rebalance in progress, with a member for which it waits now.
func (m *Machine) RunningRebalance(now int64, group string) (_ grouphistory.Rebalance, ok bool) {
	r, g := m.rebalances[group], m.groups[group]
	if r == nil || g == nil {
		return grouphistory.Rebalance{}, false
	}
	running := r.Rebalance
	running.State, running.DurationMs = grouphistory.Running, now-r.Began.UnixMilli()
	running.WaitedFor = r.awaited
	if c := g.classic; c != nil {
		running.WaitedFor = grouphistory.Member{}
		if i := slices.IndexFunc(c.members, c.awaits); i >= 0 {
			running.WaitedFor = c.members[i].identity()
		}
	}
	return running, true
}

// awaits reports whether the group waits for the JoinGroup request of a member, or for its assignment.
func (c *classicGroup) awaits(m *classicMember) bool {
	return c.state == statePreparing && !m.isNew && m.joinRequest.token == 0 ||
		c.state == stateCompleting && m.id == c.leader
}

// noteAwaited records that a classic group stops waiting for a member, if it did wait.
func (s classicStep) noteAwaited(m *classicMember) {
	if r := s.machine.rebalances[s.group.id]; r != nil && s.group.awaits(m) {
		r.noteWait(m.identity(), s.now-s.group.since)
	}
}

// checkRebalance ends the rebalance of a consumer, share or streams group if a replayed record has
// completed it.
func (m *Machine) checkRebalance(group []byte) {
	r := m.rebalances[string(group)]
	if r == nil {
		return
	}
	r.noteWait(r.awaited, m.step.now-r.awaitedSince)
	g, done := m.groups[string(group)], false
	switch {
	case g == nil:
	case g.consumer != nil:
		done = isSettled(r, &g.consumer.memberList, g.consumer.assignmentEpoch)
	case g.share != nil:
		done = isSettled(r, &g.share.memberList, g.share.assignmentEpoch)
	case g.streams != nil:
		done = isSettled(r, &g.streams.memberList, g.streams.assignmentEpoch)
	}
	if done {
		m.endRebalance(g.id, grouphistory.Completed)
	}
}

// assignedMember is a member that gets its assignment from the coordinator.
type assignedMember interface {
	memberID() string
	identity() grouphistory.Member
	// progress returns the epoch of the member, and whether it has all of its target.
	progress() (epoch int32, complete bool)
}

// isSettled reports whether all members have their targets. A member that has reached the epoch only
// waits for others, so it never counts as the one that the group waits for.
func isSettled[M assignedMember](r *rebalance, l *memberList[M], assignmentEpoch int32) bool {
	if _, ok := l.find(r.cursor); !ok {
		r.awaited = grouphistory.Member{}
	}
	if assignmentEpoch < r.epoch {
		return false
	}
	if r.reachedAll != assignmentEpoch {
		if m, ok := nextMember(r, l, func(m M) bool { epoch, _ := m.progress(); return epoch != assignmentEpoch }); ok {
			if member := m.identity(); member != r.awaited {
				r.awaited, r.awaitedSince = member, r.changed
			}
			return false
		}
		r.reachedAll, r.awaited = assignmentEpoch, grouphistory.Member{}
	}
	_, waits := nextMember(r, l, func(m M) bool { _, complete := m.progress(); return !complete })
	return !waits
}

// nextMember finds a member that matches. It continues where the last search stopped, so that all
// searches of a rebalance together take linear time.
func nextMember[M assignedMember](r *rebalance, l *memberList[M], matches func(M) bool) (m M, ok bool) {
	from, _ := l.find(r.cursor)
	for i := range l.members {
		if m = l.members[(from+i)%len(l.members)]; matches(m) {
			r.cursor = m.memberID()
			return m, true
		}
	}
	return m, false
}

// changeCause returns why the heartbeat of a member has started a new epoch.
func changeCause(
	member grouphistory.Member, isNew, subscribed, topicsChanged bool,
) (grouphistory.Cause, grouphistory.Member) {
	switch {
	case isNew:
		return grouphistory.Joined, member
	case subscribed:
		return grouphistory.SubscriptionChanged, member
	case topicsChanged:
		return grouphistory.TopicsChanged, grouphistory.Member{}
	}
	return grouphistory.SettingsChanged, grouphistory.Member{}
}

func timeoutCause(isSession bool) grouphistory.Cause {
	if isSession {
		return grouphistory.SessionTimeout
	}
	return grouphistory.RebalanceTimeout
}

func (m *classicMember) identity() grouphistory.Member {
	return grouphistory.NewMember(m.id, m.clientID, m.clientHost)
}

func (m *consumerMember) identity() grouphistory.Member {
	return grouphistory.NewMember(m.id, m.clientID, m.clientHost)
}

func (m *shareMember) identity() grouphistory.Member {
	return grouphistory.NewMember(m.id, m.clientID, m.clientHost)
}

func (m *streamsMember) identity() grouphistory.Member {
	return grouphistory.NewMember(m.id, m.clientID, m.clientHost)
}

func (m *consumerMember) progress() (int32, bool) { return m.epoch, m.state == memberStable }
func (m *shareMember) progress() (int32, bool)    { return m.epoch, true }
func (m *streamsMember) progress() (int32, bool)  { return m.epoch, m.state == streamsStable }
