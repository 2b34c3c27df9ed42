package replica

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/internal/replication/partition"
)

// A job claims a log, works without the replica's lock, and commits its result. Invariants:
//
//  1. A job locks a replica only through this file.
//  2. A commit fails if the replica's generation has changed since the claim.
//  3. A claim waits only for earlier claims, whether these work or wait. So a job that keeps its
//     claim while it waits is not overtaken.
//  4. Adding or releasing a claim never waits for a disk.

// jobKind is a kind of job, or a set of kinds.
type jobKind uint8

const (
	jobRetention jobKind = 1 << iota
	jobCompaction
	jobMerge
	jobMove
	jobSwitch // the last step of a move, which replaces the log
	jobRepair
	jobScrub
	// jobRead plans another job, or reads for one. Its claim is not listed, and needs no release.
	jobRead
)

// jobRules says how the jobs on one log affect each other.
var jobRules = map[jobKind]struct {
	waitsFor           jobKind // it does not begin before these have ended
	yieldsTo           jobKind // it is interrupted when one of these waits
	survivesTruncation bool
	worksUnloaded      bool
}{
	// Deleting a segment would waste the work of a compaction or a merge. Retention runs in offline
	// directories too: it may free the space that a full one needs.
	jobRetention: {waitsFor: jobCompaction | jobMerge | jobSwitch, survivesTruncation: true, worksUnloaded: true},
	// The copy of a move could miss that a key was deleted. The log itself ends a round of compaction
	// that a truncation affects.
	jobCompaction: {waitsFor: jobCompaction | jobMerge | jobMove | jobRepair, survivesTruncation: true},
	// A merge lowers the start of the log, which the copy of a move cannot follow.
	jobMerge: {waitsFor: jobCompaction | jobMerge | jobMove, yieldsTo: jobMove},
	// A move truncates its copy: see claim.truncatedTo.
	jobMove: {waitsFor: jobCompaction | jobMerge, survivesTruncation: true},
	// The partition must learn what retention has deleted from the old log.
	jobSwitch: {waitsFor: jobRetention},
	// A move or a merge cannot get past damage, so a repair does not wait for them.
	jobRepair: {waitsFor: jobCompaction},
	jobScrub:  {survivesTruncation: true},
	jobRead:   {},
}

// errInterrupted ends a job without saying anything about the health of its log.
var errInterrupted = errors.New("the log has changed or is busy")

// claim is a job's right to work on a log, or its place in the queue for that right.
type claim struct {
	r    *replica
	kind jobKind
	logState
	truncatedTo atomic.Int64 // lowest end of the log after a truncation, or math.MaxInt64
}

// logState is the state of a replica when it was claimed.
type logState struct {
	generation, cuts int

	p     *partition.Partition // only for use under the replica's lock
	log   Log
	dir   *dir
	topic *topic
}

// claims has the claims on one log, oldest first.
type claims struct {
	mu   sync.Mutex
	list []*claim
}

// before returns the kinds of the claims before c, or of all claims if c is nil.
func (x *claims) before(c *claim) (kinds jobKind) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, other := range x.list {
		if other == c {
			break
		}
		kinds |= other.kind
	}
	return kinds
}

func (x *claims) has(kinds jobKind) bool { return x.before(nil)&kinds != 0 }

// admits reports whether a new claim would not have to wait.
func (x *claims) admits(kind jobKind) bool { return !x.has(jobRules[kind].waitsFor) }

func (x *claims) noteTruncation(end int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range x.list {
		for old := c.truncatedTo.Load(); end < old && !c.truncatedTo.CompareAndSwap(old, end); {
			old = c.truncatedTo.Load()
		}
	}
}

// claim claims the log, and calls plan as renew does. It returns nil if the job cannot begin now.
func (r *replica) claim(kind jobKind, plan func(*claim)) *claim {
	c := r.enqueue(kind)
	if !c.renew(plan) {
		c.release()
		return nil
	}
	return c
}

// enqueue adds a claim for a job that waits for its turn. The job begins with renew.
func (r *replica) enqueue(kind jobKind) *claim {
	c := &claim{r: r, kind: kind}
	c.truncatedTo.Store(math.MaxInt64)
	if kind != jobRead {
		r.claims.mu.Lock()
		defer r.claims.mu.Unlock()
		r.claims.list = append(r.claims.list, c)
	}
	return c
}

// followWith adds a claim for work that was planned under c. It has c's generation, and may have to
// wait.
func (c *claim) followWith(kind jobKind) *claim {
	next := c.r.enqueue(kind)
	next.logState = c.logState
	return next
}

// blockers returns the kinds of the claims that c waits for.
func (c *claim) blockers() jobKind { return c.r.claims.before(c) & jobRules[c.kind].waitsFor }

// renew binds c to the current generation, and calls plan, which may be nil, with the replica locked.
// It returns false if c has to wait or the log cannot be used.
func (c *claim) renew(plan func(*claim)) bool {
	r := c.r
	if c.blockers() != 0 || !r.lockForTask() {
		return false
	}
	defer r.mu.Unlock()
	if r.isRemoved || r.log == nil || r.p == nil && !jobRules[c.kind].worksUnloaded {
		return false
	}
	c.logState = logState{r.generation, r.cuts, r.p, r.log, r.dir.Load(), r.topic}
	if plan != nil {
		plan(c)
	}
	return true
}

// commit calls change with the replica locked, and carries out the effects. It returns errInterrupted
// instead if the claim is not valid. It waits even for a hung disk, because the job may already have
// changed the log.
func (c *claim) commit(change func(*partition.Effects) error) error {
	r, rules := c.r, jobRules[c.kind]
	e := takeEffects()
	defer putEffects(e)
	r.mu.Lock()
	defer r.unlockAndFinish(e)
	if r.generation != c.generation || r.cuts != c.cuts && !rules.survivesTruncation ||
		c.blockers() != 0 || r.claims.has(rules.yieldsTo) {
		return errInterrupted
	}
	return change(e)
}

// ifValid is commit for a function without effects or errors. It reports whether it has called fn.
func (c *claim) ifValid(fn func()) bool {
	return c.commit(func(*partition.Effects) error { fn(); return nil }) == nil
}

// release ends the claim. It does nothing if c is nil or was released.
func (c *claim) release() {
	if c == nil {
		return
	}
	x := &c.r.claims
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list = slices.DeleteFunc(x.list, func(other *claim) bool { return other == c })
}

// handOver releases the claim of a compaction or a merge, and runs the jobs that may have waited. Their
// own timers could find the log claimed every time.
func (c *claim) handOver() {
	r := c.r
	c.release()
	if r.claims.has(jobRepair) {
		r.m.repairs.retry(r.id)
	}
	r.deleteOldSegments()
}
