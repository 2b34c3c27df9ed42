package replica

import (
	"maps"
	"math"
	"slices"
	"sync"
)

// replicaLock is the lock of a replica. Each change of a replica ends with Unlock, so that is where
// fetch sessions and timers learn of it. They need not visit replicas that have nothing to do, and
// no code that changes a replica has to tell them.
type replicaLock struct {
	sync.Mutex
	r *replica
	// isUnchanged saves the next Unlock its checks. It is for the calls that a Fetch without a session
	// makes for each partition.
	isUnchanged bool
}

// Unlock lists the replica for its due tasks, notifies its subscribers and unlocks it.
func (l *replicaLock) Unlock() {
	if l.isUnchanged {
		l.isUnchanged = false
		l.Mutex.Unlock()
		return
	}
	r := l.r
	r.listDueTasks()
	if r.p == nil || !r.p.MustNotify() {
		l.Mutex.Unlock()
		return
	}
	e := takeEffects()
	r.p.Notify(e)
	l.Mutex.Unlock()
	completeWaiters(e) // waking a Fetch takes no lock above replica.mu
	putEffects(e)
}

// taskSet is a set of periodic tasks.
type taskSet uint8

const (
	taskHints taskSet = 1 << iota
	taskLaggards
	taskCompaction
	taskMerge
	taskRetention
	taskProducers
	taskTransactions
)

// dueTasks returns the tasks that may have work for r as time passes. The result must not depend on
// the time, nor on state that changes without r.mu. The caller holds r.mu.
func (r *replica) dueTasks() (due taskSet) {
	if r.isRemoved || r.log == nil {
		return 0
	}
	if r.retainAtMs != math.MaxInt64 {
		due |= taskRetention
	}
	if r.older != nil {
		// A remote log changes without r.mu. The visit for the hints also notifies the subscribers.
		due |= taskMerge | taskHints
	}
	if r.shared != nil {
		due |= taskHints
	}
	if r.p == nil {
		return due
	}
	if r.topic.cfg.CleanupCompact {
		if due |= taskCompaction; r.compactionHints() != r.hinted {
			due |= taskHints
		}
	}
	if r.hasUnsavedHighWatermark() {
		due |= taskHints
	}
	if r.p.NeedsTick() {
		due |= taskLaggards
	}
	if r.p.Producers() > 0 {
		due |= taskProducers
	}
	if _, _, isOpen := r.p.OldestTxn(); isOpen {
		due |= taskTransactions
	}
	return due
}

// dueReplicas has the replicas that each periodic task visits. A replica is added as soon as the task
// is due, and removed only by the task, so that a busy partition seldom takes mu.
type dueReplicas struct {
	mu     sync.Mutex
	byTask map[taskSet]map[*replica]struct{}
}

// listDueTasks adds r to the lists of its due tasks. The caller holds r.mu.
func (r *replica) listDueTasks() {
	if r.isRemoved {
		r.setListed(0)
	} else {
		r.setListed(r.listed | r.dueTasks())
	}
}

// setListed makes r a member of exactly the given lists. The caller holds r.mu.
func (r *replica) setListed(tasks taskSet) {
	if tasks == r.listed {
		return
	}
	x := &r.m.due
	x.mu.Lock()
	defer x.mu.Unlock()
	for task := taskSet(1); task != 0; task <<= 1 {
		switch {
		case tasks&task == 0:
			delete(x.byTask[task], r)
		case x.byTask[task] == nil:
			x.byTask[task] = map[*replica]struct{}{r: {}}
		default:
			x.byTask[task][r] = struct{}{}
		}
	}
	r.listed = tasks
}

// list returns the replicas for which a task may be due.
func (x *dueReplicas) list(task taskSet) []*replica {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(x.byTask[task]))
}

// visit calls work, and removes r from the list of the task unless that is still due.
func (r *replica) visit(task taskSet, work func(*replica)) {
	work(r)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setListed(r.listed&^task | r.dueTasks())
}

// forEachDue calls work for the replicas for which a task may be due.
func (m *Manager) forEachDue(task taskSet, work func(*replica)) {
	for _, r := range m.due.list(task) {
		r.visit(task, work)
	}
}
