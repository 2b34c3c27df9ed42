package replica

import (
	"math"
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

// Unlock counts the producers, lists the replica for its due tasks, notifies its subscribers and unlocks it.
func (l *replicaLock) Unlock() {
	if l.isUnchanged {
		l.isUnchanged = false
		l.Mutex.Unlock()
		return
	}
	r := l.r
	r.countProducers()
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
	taskIdle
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
		due |= taskCompaction
	}
	if r.hasUnsavedHighWatermark() || r.hasUnhintedCompaction() {
		due |= taskHints
	}
	if r.mayNeedIdleSave() {
		due |= taskIdle
	}
	if r.p.NeedsTick() {
		due |= taskLaggards
	}
	if r.p.Producers() > 0 || r.producers.live > 0 {
		due |= taskProducers
	}
	if _, _, isOpen := r.p.OldestTxn(); isOpen {
		due |= taskTransactions
	}
	return due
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
	r.dir.Load().scheduler.setDue(r, tasks)
	r.listed = tasks
}

// setDir hands r to the scheduler of d, which lists it at the next Unlock. The caller holds r.mu.
func (r *replica) setDir(d *dir) {
	r.setListed(0)
	r.dir.Store(d)
}
