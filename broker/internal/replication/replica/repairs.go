package replica

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/slowlock"
)

// After a repair that leaves damage, the pause doubles from the first to the longest.
const (
	firstRepairPause   = 250 * time.Millisecond
	longestRepairPause = time.Minute
)

// repairs schedules the repairs of replicas. One goroutine runs them, while any are due.
type repairs struct {
	m      *Manager
	ctx    context.Context // ends when the manager is closed
	cancel context.CancelFunc

	files, bytes atomic.Int64 // that were repaired

	// working is held during the repair of a replica, by the goroutine or by a requested scrub.
	working slowlock.Mutex

	mu       sync.Mutex
	jobs     map[partition.ID]*repairJob
	started  bool
	running  bool
	timer    Timer
	watchers []func(partition.ID)
	// silent has the steady time at which each broker last failed to respond.
	silent map[int32]int64
}

// repairJob is a replica that needs a repair or a check. repairs.mu guards it.
type repairJob struct {
	lacksRecords bool
	isBlocked    bool  // see Manager.Blocked
	notes        int64 // counts the reports of damage, so that none is lost during an attempt
	dueMs        int64 // steady time of the next attempt
	pause        time.Duration
	suspects     []suspect
	doubts       []int64 // see doubtEpochs
	isLogged     bool    // that the damage cannot be repaired
	isRunning    bool    // an attempt has not returned; it may wait for a hung disk
	// claim belongs to the running attempt. It outlasts one that had to wait for a compaction, so that
	// the next compaction cannot begin first.
	claim *claim
}

func (job *repairJob) setClaim(c *claim) {
	job.claim.release()
	job.claim = c
}

// suspect is an offset at which a reader has got invalid data from a broker.
type suspect struct {
	broker int32
	offset int64
}

func (x *repairs) init(m *Manager) {
	x.m, x.jobs, x.silent = m, map[partition.ID]*repairJob{}, map[int32]int64{}
	x.ctx, x.cancel = context.WithCancel(context.Background())
}

// start lets repairs run, once the manager has the metadata.
func (x *repairs) start() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.started = true
	x.runIfDue()
}

// stop ends the repairs. No goroutine is added to m.busy after it.
func (x *repairs) stop() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cancel()
	if x.timer != nil {
		x.timer.Stop()
	}
}

// goBusy runs fn on a goroutine that Close waits for. The caller holds x.mu, and has checked that
// x.ctx has not ended.
func (x *repairs) goBusy(fn func()) { x.m.busy.Go(fn) }

// sleep waits for a time. It returns false if the manager is closed before.
func (x *repairs) sleep(d time.Duration) bool {
	done := make(chan struct{})
	defer x.m.cfg.AfterFunc(d, func() { close(done) }).Stop()
	select {
	case <-done:
		return true
	case <-x.ctx.Done():
		return false
	}
}

// noteDamage implements wal.Options.OnDamage.
func (x *repairs) noteDamage(log string, lacksRecords bool) {
	if id, ok := parseLogName(log); ok {
		x.note(id, func(job *repairJob) { x.setLacking(job, job.lacksRecords || lacksRecords) })
	}
}

// Suspect verifies the log around an offset at which a reader has got an invalid batch, and repairs
// it. It does not wait.
func (m *Manager) Suspect(id partition.ID, offset int64) { m.repairs.suspect(id, m.cfg.NodeID, offset) }

// suspect is like Suspect, for the replica on any broker.
func (x *repairs) suspect(id partition.ID, broker int32, offset int64) {
	const maxSuspects = 16 // readers report the others again
	x.note(id, func(job *repairJob) {
		if s := (suspect{broker, offset}); len(job.suspects) < maxSuspects && !slices.Contains(job.suspects, s) {
			job.suspects = append(job.suspects, s)
		}
	})
}

// note changes the job of a replica, which is due immediately if it is new.
func (x *repairs) note(id partition.ID, change func(*repairJob)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	job := x.jobs[id]
	if job == nil {
		job = &repairJob{}
		x.jobs[id] = job
	}
	job.notes++
	change(job)
	x.runIfDue()
}

// setLacking changes the result of Damaged. The caller holds x.mu.
func (x *repairs) setLacking(job *repairJob, lacksRecords bool) {
	if job.lacksRecords == lacksRecords {
		return
	}
	job.lacksRecords = lacksRecords
	if changed := x.m.cfg.HealthChanged; changed != nil && x.ctx.Err() == nil {
		x.goBusy(changed)
	}
}

// WatchRepairs makes the manager call fn, without locks, whenever it has repaired a replica.
func (m *Manager) WatchRepairs(fn func(id partition.ID)) {
	x := &m.repairs
	x.mu.Lock()
	defer x.mu.Unlock()
	x.watchers = append(x.watchers, fn)
}

func (x *repairs) notifyWatchers(id partition.ID) {
	x.mu.Lock()
	watchers := x.watchers
	x.mu.Unlock()
	for _, fn := range watchers {
		fn(id)
	}
}

// retry makes the repair of a replica due, because a truncation may have removed its damage.
func (x *repairs) retry(id partition.ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if job := x.jobs[id]; job != nil {
		job.dueMs, job.pause = 0, 0
		x.runIfDue()
	}
}

// isPending reports whether a replica waits for a repair, or its repair has not been reported yet.
func (x *repairs) isPending(id partition.ID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.jobs[id] != nil
}

// retryAll makes all repairs due, because a broker may have returned.
func (x *repairs) retryAll() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, job := range x.jobs {
		job.dueMs, job.pause = 0, 0
	}
	x.runIfDue()
}

// runIfDue starts the goroutine, or a timer for the next job. The caller holds x.mu.
func (x *repairs) runIfDue() {
	if !x.started || x.running || x.ctx.Err() != nil {
		return
	}
	if x.timer != nil {
		x.timer.Stop()
		x.timer = nil
	}
	var id partition.ID
	var first *repairJob
	for other, job := range x.jobs {
		if first == nil || job.dueMs < first.dueMs {
			id, first = other, job
		}
	}
	if first == nil {
		return
	}
	if wait := first.dueMs - x.m.steadyMs(); wait > 0 && first.dueMs != 0 {
		x.timer = x.m.cfg.AfterFunc(time.Duration(wait)*time.Millisecond, func() {
			x.mu.Lock()
			defer x.mu.Unlock()
			first.dueMs = 0
			x.runIfDue()
		})
		return
	}
	x.running = true
	x.goBusy(func() {
		x.attempt(id)
		x.mu.Lock()
		defer x.mu.Unlock()
		x.running = false
		x.runIfDue()
	})
}

// attempt repairs as much of a replica as it can, and plans the next attempt. It does not wait for a
// disk that hangs, so that the replicas in other directories are still repaired.
func (x *repairs) attempt(id partition.ID) repairResult {
	x.working.Lock()
	defer x.working.Unlock()
	x.mu.Lock()
	job := x.jobs[id]
	if job == nil {
		x.mu.Unlock()
		return repairResult{}
	}
	isStuck := job.isRunning
	job.isRunning, job.dueMs = true, x.m.steadyMs()+longestRepairPause.Milliseconds()
	x.mu.Unlock()
	var result repairResult
	work := func(ctx context.Context) { result = x.run(ctx, id, job) }
	if d := x.m.dirWithPartition(id); d == nil && !isStuck {
		work(x.ctx) // there is no log, so this ends the job
	} else if isStuck || !d.scheduler.start(work) {
		return repairResult{reason: errDirUnusable.Error(), isUnknown: true}
	}
	return result
}

// run is the work of an attempt.
func (x *repairs) run(ctx context.Context, id partition.ID, job *repairJob) repairResult {
	x.mu.Lock()
	suspects, doubts := job.suspects, job.doubts
	job.suspects, job.doubts = nil, nil
	x.mu.Unlock()

	run := repairRun{m: x.m, id: id, job: job}
	run.checkSuspects(suspects)
	run.repairAll(ctx)
	run.repairEpochs(doubts)
	if !run.isWaiting {
		job.setClaim(nil)
	}
	x.mu.Lock()
	notes := job.notes
	x.mu.Unlock()
	result := run.result()
	result.mustRetry = run.mustRetry && result.reason != ""

	x.mu.Lock()
	defer x.mu.Unlock()
	defer x.runIfDue()
	job.isRunning, job.isBlocked = false, false
	if job.notes == notes && !result.isUnknown {
		x.setLacking(job, result.lacksRecords)
	}
	if run.progressed {
		job.pause = 0
	}
	job.pause = min(max(2*job.pause, firstRepairPause), longestRepairPause)
	job.dueMs = x.m.steadyMs() + job.pause.Milliseconds()
	// A job with suspects stays for one more pause, which limits the scans that readers can cause.
	if result.reason == "" && job.notes == notes && len(suspects)+len(job.suspects)+len(doubts)+len(job.doubts) == 0 {
		job.setClaim(nil)
		delete(x.jobs, id)
	}
	wasLogged := job.isLogged
	job.isLogged = result.reason != "" && (wasLogged || !run.mustRetry && x.ctx.Err() == nil)
	if job.isLogged && !wasLogged {
		x.m.log.Error("damage cannot be repaired yet, will retry. Start the brokers with the other "+
			"replicas; if none has these records, see weir check --give-up-damaged",
			"partition", run.name, "reason", result.reason)
	}
	return result
}

func compareIDs(a, b partition.ID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}
