package replica

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// move copies one log into another log directory of this broker. The copy fetches from the log as a
// follower fetches from its leader, and has its own leader epochs, producers and aborted
// transactions.
type move struct {
	m    *Manager
	id   partition.ID
	name string // name of the log; the copy's name ends with futureSuffix
	route
	claim  *claim       // held until the move ends, and renewed for each step
	copied atomic.Int64 // log end offset of the copy

	mu               sync.Mutex // held during each step
	ended            bool
	p                *partition.Partition // state of the copy; nil if not loaded
	log              Log
	reportedMs       int64 // when the controller was last told of the new directory
	hasLoggedFailure bool  // a failure was logged, and nothing has been copied since
}

// route is the directories of a move. Each route has its own goroutine, so that a hung directory stops
// only the moves from and to it.
type route struct{ from, to *dir }

// lag returns how many offsets the copy is behind the log, or -1 if that is unknown.
func (v *move) lag() int64 {
	l := v.claim.r.claim(jobRead, nil)
	if l == nil {
		return -1
	}
	return max(l.log.End()-v.copied.Load(), 0)
}

// end removes the move from moves. The caller holds v.mu.
func (v *move) end() {
	x := &v.m.moves
	v.ended = true
	v.claim.release()
	v.p = nil
	v.log = nil
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byLog[v.name] == v {
		delete(x.byLog, v.name)
	}
}

// cancel ends the move and deletes the copy, unless the move has already ended.
func (v *move) cancel() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.ended {
		return
	}
	v.end()
	err := errors.Join(v.to.store.Remove(v.name+futureSuffix), v.to.store.Remove(v.name))
	if err != nil && !v.to.offline.Load() {
		v.m.log.Error("could not remove the copy of a log", "log", v.name, "dir", v.to.Path,
			"error", err)
	}
	// Before a restart, the controller may have been told that the log is in the new directory.
	assigned := v.m.moves.assignedDir(v.m.image.Load().TopicByID(v.id.Topic), v.id)
	told := v.reportedMs != 0 || assigned == v.to
	if from := v.m.moves.dirOfLog(v.name, false); told && from != nil {
		v.m.moves.reportDir(v.id, from)
	}
}

// maxFinalBytes limits how many bytes may be left to copy and to sync when the copy replaces the
// log. Requests wait during that time.
const maxFinalBytes = 1 << 20

// copyPause is the pause of a goroutine whose moves have nothing to copy.
const copyPause = 100 * time.Millisecond

// copyLogs copies the logs that are moving on a route, in turn, until none is left.
func (x *moves) copyLogs(on route) {
	defer x.m.busy.Done()
	for {
		x.mu.Lock()
		todo := slices.DeleteFunc(x.movesTo(on.to), func(v *move) bool { return v.route != on })
		if len(todo) == 0 || x.m.closed.Load() {
			delete(x.working, on)
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
		more := false
		for _, v := range todo {
			if x.m.closed.Load() {
				break
			}
			more = v.copyStep() || more
		}
		if !more {
			x.waitBeforeCopying()
		}
	}
}

func (x *moves) waitBeforeCopying() {
	due := make(chan struct{})
	t := x.m.cfg.AfterFunc(copyPause, func() { close(due) })
	defer t.Stop()
	select {
	case <-due:
	case <-x.stop:
	}
}

// copyStep copies a part of the log, or replaces the log with the copy. It returns true if it can
// continue at once.
func (v *move) copyStep() (more bool) {
	m := v.m
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.ended || !v.to.isUsable() || m.moves.limit.isExceeded(m.nowMs()) {
		return false
	}
	if _, code := m.loadForTask(v.id); code != protocol.None {
		return false
	}
	var plan partition.ReadPlan
	var near bool // the copy has nearly reached the end of the log
	isClaimed := v.claim.renew(func(c *claim) {
		if v.p == nil {
			return
		}
		v.planCopy(c.r, &plan)
		atOnce := min(maxFinalBytes, int64(m.fetchers.fetchSettings.partBytes))
		few := c.log.Bytes(plan.From, plan.Limit) <= atOnce
		near = few && plan.Code == protocol.None && plan.Diverging.Epoch < 0 && v.isNewDirAssigned()
	})
	var err error
	switch {
	case !isClaimed:
	case v.p == nil:
		more, err = true, v.loadCopy(v.claim.topic)
	case !near:
		more, err = v.copyPlanned(&plan)
	case v.log.Bytes(v.log.Synced(), v.log.End()) > maxFinalBytes:
		more, err = true, v.log.Sync(v.log.End())
	default:
		err = v.switchLogs()
	}
	if err != nil {
		v.unloadCopy(err)
		return false
	}
	return more
}

// copyPlanned applies a plan, and reports whether that has changed the copy.
func (v *move) copyPlanned(plan *partition.ReadPlan) (bool, error) {
	n, err := v.applyPlan(v.claim.log, plan)
	if err != nil {
		return false, err
	}
	v.m.moves.limit.countBytes(v.m.nowMs(), n)
	v.hasLoggedFailure = v.hasLoggedFailure && n == 0
	return n > 0, nil
}

// switchLogs completes the move, unless the log is busy or has changed since the plan. If the copy has
// replaced the log but cannot be read, the next start or move removes the old log.
func (v *move) switchLogs() error {
	c := v.claim.followWith(jobSwitch)
	err := c.commit(func(e *partition.Effects) error { return v.replaceLog(c.r, e) })
	c.release()
	if errors.Is(err, errInterrupted) {
		return nil
	}
	if err == nil {
		v.removeOldLog(c.dir)
	}
	return err
}

// unloadCopy discards the state of the copy, which the next step loads again. It does not log
// errors of the whole directory, which the directory has logged.
func (v *move) unloadCopy(err error) {
	v.p, v.log = nil, nil
	if !v.hasLoggedFailure && !errors.Is(err, wal.ErrOffline) && !errors.Is(err, wal.ErrClosed) {
		v.hasLoggedFailure = true
		v.m.log.Warn("could not copy a log to another directory, will retry", "log", v.name,
			"dir", v.to.Path, "error", err)
	}
}

// loadCopy opens the copy and loads its state.
func (v *move) loadCopy(t *topic) error {
	log, err := v.to.store.Log(v.name + futureSuffix)
	if err == nil {
		err = log.Load()
	}
	if err == nil && len(log.Damage()) > 0 { // it must not replace the log, so the copying restarts
		err = log.Reset(log.Start())
	}
	if err != nil {
		return err
	}
	p, err := v.claim.r.loadCopyState(log, t)
	if err != nil {
		return err
	}
	v.p, v.log = p, log
	v.copied.Store(log.End())
	return nil
}

// loadCopyState returns the state of a partition whose log is a copy. It follows this broker.
func (r *replica) loadCopyState(log Log, t *topic) (*partition.Partition, error) {
	m := r.m
	log.SetPolicy(t.policy)
	p := partition.New(r.id, m.cfg.NodeID, log, t.cfg, m.settings.Load(), nil)
	p.LimitProducers(r.limitForCopies())
	if err := p.Load(-1); err != nil {
		return nil, err
	}
	e := takeEffects()
	p.BecomeFollower(&partition.Metadata{Leader: m.cfg.NodeID}, e)
	putEffects(e)
	return p, nil
}

// planCopy finds out what the copy needs next. The caller holds r.mu.
func (v *move) planCopy(r *replica, plan *partition.ReadPlan) {
	e := takeEffects()
	offset, epoch := v.p.FetchFrom(e)
	e.Reset() // the copy is synced before it replaces the log
	r.p.PlanRead(v.m.nowMs(), &partition.ReadRequest{
		Offset:           offset,
		Isolation:        partition.ReadToEnd,
		LeaderEpoch:      -1,
		LastFetchedEpoch: epoch,
		ReplicaID:        -1,
	}, plan, e)
	putEffects(e)
}

// applyPlan applies the plan to the copy, and returns the number of bytes copied.
func (v *move) applyPlan(log Log, plan *partition.ReadPlan) (n int, err error) {
	e := takeEffects()
	defer func() {
		if err == nil && e.SyncUpTo > 0 {
			err = v.log.Sync(e.SyncUpTo)
		}
		if err == nil && e.Snapshot {
			err = v.p.SaveSnapshot()
		}
		putEffects(e)
		v.copied.Store(v.log.End())
	}()
	if cut := v.claim.truncatedTo.Swap(math.MaxInt64); cut < v.log.End() {
		return 1, v.p.TruncateTo(cut, e)
	}
	switch {
	case plan.Code == protocol.OffsetOutOfRange, v.log.End() < plan.LocalStart:
		return 1, v.p.TruncateFullyAt(log.Start(), e)
	case plan.Code != protocol.None:
		return 0, nil
	case plan.Diverging.Epoch >= 0:
		return 1, v.p.Diverged(plan.Diverging, e)
	}
	var data record.Data
	defer func() { data.Release() }()
	if plan.From < plan.Limit {
		err := log.Read(&data, plan.From, plan.Limit, v.m.BufferBytes(int(v.m.fetchers.fetchSettings.partBytes)), true)
		if errors.Is(err, wal.ErrOffsetOutOfRange) {
			return 1, nil // deleted by retention in the meantime
		}
		if err != nil {
			return 0, err
		}
	}
	recs, err := ReadAll(&data, new([]byte))
	if err != nil {
		return 0, err
	}
	set, err := record.Check(recs)
	if err != nil {
		return 0, err
	}
	code, err := v.p.AppendAsFollower(&partition.Fetched{
		Records:       recs,
		Offset:        plan.From,
		HighWatermark: plan.HighWatermark,
		LogStart:      plan.LocalStart,
		// A copy from before a restart may lack tombstones that the log has since removed.
		CompactedByAll: plan.CompactedByAll,
	}, set, e)
	if err == nil && code != protocol.None {
		err = code
	}
	return len(recs), err
}

// isNewDirAssigned reports whether the metadata has the log in the new directory. If not, it tells
// the controller, at most once a second.
func (v *move) isNewDirAssigned() bool {
	m := v.m
	if m.moves.assignedDir(m.image.Load().TopicByID(v.id.Topic), v.id) == v.to {
		return true
	}
	if now := m.nowMs(); now-v.reportedMs >= 1000 {
		v.reportedMs = now
		m.moves.reportDir(v.id, v.to)
	}
	return false
}

// copyRest copies the rest of the log. The caller holds r.mu.
func (v *move) copyRest(r *replica) error {
	for range 100 {
		var plan partition.ReadPlan
		v.planCopy(r, &plan)
		if _, err := v.applyPlan(r.log, &plan); err != nil {
			return err
		}
		if v.log.End() == r.log.End() && v.log.Start() == r.log.Start() &&
			v.claim.truncatedTo.Load() == math.MaxInt64 {
			return nil
		}
	}
	return fmt.Errorf("copy ends at offset %d, but the log at %d", v.log.End(), r.log.End())
}

// replaceLog replaces the log with the copy. The caller holds r.mu.
func (v *move) replaceLog(r *replica, e *partition.Effects) error {
	m := v.m
	if err := v.copyRest(r); err != nil {
		return err
	}
	v.log.SetHint(highWatermarkHint, r.p.HighWatermark())
	noteOlder(v.log, r.older, r.topic)
	if err := v.p.SaveSnapshot(); err != nil {
		return err
	}
	if err := v.to.store.Rename(v.name+futureSuffix, v.name); err != nil {
		return err
	}
	m.moves.mu.Lock()
	m.moves.currentDirs[v.name] = v.to
	m.moves.mu.Unlock()
	r.setDir(v.to)
	v.to.addLog(v.name) // before the move ends, or a deletion could miss the log
	v.end()
	log, err := v.to.store.Log(v.name)
	if err == nil {
		err = log.Load()
	}
	if err == nil {
		r.useCopy(log, e)
	} else {
		r.unload(e) // the next request loads it again
	}
	return err
}

// useCopy continues the partition with another log, which has the same records and is synced. The
// caller holds r.mu.
func (r *replica) useCopy(log Log, e *partition.Effects) {
	log.SetPolicy(r.topic.policy)
	r.log = log
	r.generation++
	r.syncing = false
	r.syncUpTo = 0
	r.savedHW = -1
	r.p.Relocate(log)
	r.p.Synced(r.m.nowMs(), e)
	e.Snapshot = true
}

// removeOldLog removes the log from the directory that it has left.
func (v *move) removeOldLog(old *dir) {
	old.forgetLog(v.name)
	if removed := old.removeReplica(v.name); removed != nil {
		v.m.log.Error("could not remove the old log after a move to another directory",
			"log", v.name, "dir", old.Path, "error", removed)
	}
	v.m.log.Info("log moved to another directory", "log", v.name, "from", old.Path, "to", v.to.Path)
}
