package group

import (
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// reconcileMember moves the member towards its target. The member first gives up the tasks that are
// not in the target. It then gets the tasks that no other member has.
func (o *streamsChange) reconcileMember(epoch int32, target streamsTasks) *refusal {
	m := o.next
	if m.isReconciled(epoch) {
		return nil
	}
	x := &taskMove{streamsChange: o, target: target, epoch: epoch, reported: o.reportedTasks()}
	switch m.state {
	case streamsStable, streamsUnreleased:
		x.advanceToTarget(m.epoch)
	case streamsUnrevoked:
		if x.mayStillHave(&m.revoking) {
			return nil
		}
		x.advanceToTarget(m.epoch + 1)
	default: // a state of a later version of Kafka
		if x.reported == nil || !x.reported.empty() {
			return refuse(protocol.FencedMemberEpoch,
				"The streams group member is in a unknown state. The member must abandon all "+
					"its tasks and rejoin.")
		}
		x.advanceToTarget(epoch)
	}
	if equalCurrent(&m.streamsCurrentValue, &o.next.streamsCurrentValue) {
		return nil
	}
	o.appendMember(typeStreamsCurrent, o.next.id, &o.next.streamsCurrentValue)
	k := timer(timerStreamsRebalance, o.group.id, m.id)
	if o.next.state == streamsUnrevoked {
		o.setTimer(k, o.now+int64(o.next.rebalanceMs))
	} else {
		o.cancelTimer(k)
	}
	return nil
}

func equalCurrent(a, b *streamsCurrentValue) bool {
	return a.epoch == b.epoch && a.previousEpoch == b.previousEpoch && a.state == b.state &&
		a.assigned.equal(&b.assigned) &&
		a.revoking.equal(&b.revoking) && slices.Equal(a.since, b.since) &&
		slices.Equal(a.revokingSince, b.revokingSince)
}

// taskMove is a reconciliation in progress.
type taskMove struct {
	*streamsChange
	target   streamsTasks
	epoch    int32
	reported *streamsTasks // what the member reports as its own, or nil

	// The tasks that the member keeps, must give up, and can get now.
	toKeep, toRevoke, toGet streamsTasks
}

// mayStillHave reports whether the member may still have some of the tasks, because it has not
// confirmed that it has given them up.
func (x *taskMove) mayStillHave(tasks *streamsTasks) bool {
	return x.reported == nil || x.reported.hasAny(tasks)
}

// advanceToTarget computes the next tasks of the member. As long as the member must give up tasks,
// it stays at the epoch now.
func (x *taskMove) advanceToTarget(now int32) {
	m := x.next
	waits := x.compareWithTarget()
	x.demoteActive()
	x.convertRole(roleStandby, roleWarmup)
	x.convertRole(roleWarmup, roleStandby)
	must := x.promoteStandbys()

	next := *m
	next.previousEpoch = m.epoch
	next.assigned = x.toKeep
	next.revoking = streamsTasks{}
	next.revokingSince = nil
	switch {
	case must:
		next.state = streamsUnrevoked
		next.epoch = now
		next.revoking = x.toRevoke
		next.revokingSince = x.sinceOf(x.toRevoke[roleActive])
	default:
		next.state, next.epoch = streamsStable, x.epoch
		if waits {
			next.state = streamsUnreleased
		}
		for role, list := range x.toGet {
			for _, t := range list {
				next.assigned.addTask(role, t)
			}
		}
	}
	next.since = x.sinceOf(next.assigned[roleActive])
	x.next = &next
}

// sinceOf returns the epoch at which the member got each of its active tasks.
func (x *taskMove) sinceOf(tasks []assignor.Task) []int32 {
	var since []int32
	for _, t := range tasks {
		epoch := x.epoch
		if i, ok := slices.BinarySearchFunc(x.old.assigned[roleActive], t,
			assignor.CompareTasks); ok {
			epoch = x.old.since[i]
		}
		since = append(since, epoch)
	}
	return since
}

// compareWithTarget sorts the tasks of the member and of its target into keep, revoke and get. It
// reports whether the member must wait for tasks that other members still have.
func (x *taskMove) compareWithTarget() (waits bool) {
	has := &x.next.assigned
	for role := range has {
		for _, t := range has[role] {
			if x.target.hasTask(role, t) {
				x.toKeep[role] = append(x.toKeep[role], t)
			} else {
				x.toRevoke[role] = append(x.toRevoke[role], t)
			}
		}
		for _, t := range x.target[role] {
			switch {
			case has.hasTask(role, t):
			case x.ownedByOther(role, t):
				waits = true
			default:
				x.toGet[role] = append(x.toGet[role], t)
			}
		}
	}
	return waits
}

// ownedByOther reports whether another member still has the task. Only one member can process a
// task, and only one member of a process can use the files of a task.
func (x *taskMove) ownedByOther(role int, t assignor.Task) bool {
	c, m := x.group, x.next
	here := func(role int) bool { return c.processHasTask(t, role, m.process) }
	others := func(role int) bool { return here(role) && !m.assigned.hasTask(role, t) }
	switch role {
	case roleActive:
		return c.owners[ownedTask{Task: t, role: roleActive, anywhere: true}] > 0 ||
			others(roleStandby) || others(roleWarmup)
	case roleStandby:
		return others(roleActive) || here(roleStandby) || others(roleWarmup)
	}
	return here(roleActive) || others(roleStandby) || here(roleWarmup)
}

// demoteActive lets the member keep active tasks that become standby tasks in the role of standby,
// because it already has their files.
func (x *taskMove) demoteActive() {
	for _, t := range x.next.assigned[roleActive] {
		if x.toGet.removeTask(roleStandby, t) {
			x.toKeep.addTask(roleStandby, t)
		}
	}
}

// convertRole turns standby tasks into warm-up tasks, or the reverse, without giving them up.
func (x *taskMove) convertRole(from, to int) {
	for _, t := range x.next.assigned[from] {
		if x.toGet.removeTask(to, t) {
			x.toKeep.addTask(to, t)
			x.toRevoke.removeTask(from, t)
		}
	}
}

// promoteStandbys lets the member keep standby and warm-up tasks until they become active. It
// reports whether the member must give up other tasks first.
func (x *taskMove) promoteStandbys() (must bool) {
	has := &x.next.assigned
	for _, role := range [2]int{roleStandby, roleWarmup} {
		for _, t := range has[role] {
			if x.target.hasTask(roleActive, t) {
				x.toRevoke.removeTask(role, t)
			}
		}
	}
	must = !x.toRevoke.empty() && x.mayStillHave(&x.toRevoke)
	for _, role := range [2]int{roleStandby, roleWarmup} {
		for _, t := range has[role] {
			if x.target.hasTask(roleActive, t) && (must || !x.toGet.hasTask(roleActive, t)) {
				x.toKeep.addTask(role, t)
			}
		}
	}
	return must
}
