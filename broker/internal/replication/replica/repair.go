package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/wal"
)

// patchBytes is the most that a repair fetches, and holds in memory, before it writes a segment.
const patchBytes = 32 << 20

// repairRun is one attempt to repair a replica. broker/internal/replication/partition/repair.go has the steps.
type repairRun struct {
	m    *Manager
	id   partition.ID
	name string
	job  *repairJob

	sources    []*repairSource
	reasons    []string // why damage remains
	progressed bool
	mustRetry  bool // the log has changed, so the failure says nothing about the damage
	isWaiting  bool // for a compaction
	hasDoubts  bool // leader epochs remain to be repaired
}

// repairResult is the state of a replica after an attempt.
type repairResult struct {
	reason       string // why damage remains; empty if there is none
	lacksRecords bool
	mustRetry    bool
	isUnknown    bool // the log is not loaded
	hasDoubts    bool // see repairRun
}

// loadedLog is a claim on a log on a disk.
type loadedLog struct {
	*claim
	log *wal.Log
}

// loadLog loads and claims a replica, and calls use with its lock held unless use is nil. The code is
// KAFKA_STORAGE_ERROR if this broker has the replica, but cannot use it now. The log of the result is
// nil if there is none on a disk.
func (m *Manager) loadLog(id partition.ID, kind jobKind, use func(loadedLog)) (l loadedLog, code protocol.Code) {
	if r := m.replicas.get(id); r != nil && r.dir.Load().isHung() {
		return l, protocol.KafkaStorageError
	}
	plan := func(c *claim) {
		l.claim = c
		if l.log, _ = c.log.(*wal.Log); l.log != nil && use != nil {
			use(l)
		}
	}
	r, code := m.loadForTask(id)
	if r != nil && r.claim(kind, plan) == nil {
		code = protocol.NotLeaderOrFollower
	}
	meta := m.image.Load().Partition(id.Topic, id.Partition)
	if code != protocol.None && meta != nil && slices.Contains(meta.Replicas, m.cfg.NodeID) {
		code = protocol.KafkaStorageError
	}
	return l, code
}

func (run *repairRun) addReason(format string, args ...any) {
	if reason := fmt.Sprintf(format, args...); !slices.Contains(run.reasons, reason) {
		run.reasons = append(run.reasons, reason)
	}
}

// checkSuspects makes brokers verify their logs where readers have got invalid data.
func (run *repairRun) checkSuspects(suspects []suspect) {
	m := run.m
	for _, s := range suspects {
		if s.broker != m.cfg.NodeID { // a replica verifies what it offers
			m.brokerSource(s.broker).ask(&partition.RepairRequest{
				ID: run.id, Range: partition.Range{From: s.offset, To: math.MaxInt64}, MaxBytes: 1 << 20,
			})
		} else {
			run.verify(s.offset)
		}
	}
}

// verify scrubs the segment with an offset, and the derived state.
func (run *repairRun) verify(offset int64) {
	l, _ := run.m.loadLog(run.id, jobScrub, nil)
	defer l.release()
	if l.log == nil {
		return
	}
	err := l.log.Verify(offset)
	if err == nil {
		err = l.scrubState(&wal.Scrubber{Step: func(int) error { return nil }, Rebuilt: run.m.noteRebuilt})
	}
	if err != nil {
		l.r.logError("log could not be verified", err)
	}
}

// repairAll repairs the damaged segments, oldest first.
func (run *repairRun) repairAll(ctx context.Context) {
	m := run.m
	for from := int64(0); ctx.Err() == nil && !run.isWaiting; {
		l, _ := m.loadLog(run.id, jobRead, nil)
		if l.log == nil {
			break
		}
		patches := l.log.Patches()
		i := slices.IndexFunc(patches, func(p *wal.Patch) bool { return p.Damage[len(p.Damage)-1].To >= from })
		if i < 0 {
			break
		}
		if run.sources == nil {
			run.sources = m.sourcesOf(l.r)
		}
		repaired, err := run.repairSegment(l, patches[i])
		if errors.Is(err, errInterrupted) || errors.Is(err, wal.ErrChanged) {
			run.mustRetry = true
		} else if err != nil {
			run.addReason("%v", err)
		}
		// A segment without lost offsets is rewritten once, so that a failing disk causes no loop.
		if last := patches[i].Damage[len(patches[i].Damage)-1]; !repaired || last.From == last.To {
			from = last.To + 1
		}
		run.progressed = run.progressed || repaired
	}
	run.mustRetry = run.mustRetry || ctx.Err() != nil
	if run.progressed {
		m.repairs.notifyWatchers(run.id)
	}
}

// repairSegment replaces as much of the damage of a patch as the sources have, up to patchBytes.
func (run *repairRun) repairSegment(l loadedLog, patch *wal.Patch) (repaired bool, err error) {
	var lost []partition.Range
	for _, d := range patch.Damage {
		if d.From < d.To {
			lost = append(lost, partition.Range{From: d.From, To: d.To})
		}
	}
	var repair *partition.Repair
	err = l.commit(func(*partition.Effects) (err error) {
		repair, err = l.newRepair(lost)
		return err
	})
	if err != nil {
		return false, err
	}
	// A repair is urgent. It does not wait for a compaction, but the next one waits for it.
	pool := run.m.cfg.Budget.Compaction
	memory := pool.Empty()
	memory.Resize(min(patchBytes, pool.Largest()))
	defer memory.Release()
	repair.Fetch(len(run.sources), run.m.repairChunkBytes(), memory.Held(), run.ask)
	if len(lost) > 0 && len(repair.Fills) == 0 {
		run.explain(repair)
		return false, nil
	}
	// Compaction is excluded only from here on, so that damage without a source does not stop it.
	defer patch.Close()
	if err := run.beginPatch(&l, patch); err != nil {
		return false, err
	}
	if err := l.withhold(repair); err != nil {
		return false, err
	}
	if err := repair.Finish(l.log); err != nil {
		return false, err
	}
	fills := make([]wal.Fill, len(repair.Fills))
	for i, f := range repair.Fills {
		fills[i] = wal.Fill{From: f.From, To: f.To, Batches: f.Batches}
	}
	if err := patch.Write(fills); err != nil {
		return false, err
	}
	if err := l.commitRepair(repair, patch); err != nil {
		return false, err
	}
	run.logRepair(l.r, repair, patch.Damage)
	return true, nil
}

func (run *repairRun) ask(source int, q *partition.RepairRequest) *partition.RepairOffer {
	return run.sources[source].ask(q)
}

// beginPatch gives l a claim that excludes compaction, and begins a patch.
func (run *repairRun) beginPatch(l *loadedLog, patch *wal.Patch) error {
	l.claim = l.followWith(jobRepair)
	run.job.setClaim(l.claim)
	if run.isWaiting = l.blockers() != 0; run.isWaiting {
		return errInterrupted
	}
	return patch.Begin()
}

// newRepair plans the repair of the lost offsets. The caller holds l.r.mu.
func (l loadedLog) newRepair(lost []partition.Range) (*partition.Repair, error) {
	if len(lost) == 0 {
		return l.p.NewRepair(nil, nil), nil
	}
	// The state has what the lost batches said, but a restart before their repair would lose it.
	if err := l.p.SaveIntactSnapshot(); err != nil {
		l.r.logError("producer state could not be saved", err)
	}
	aborted, err := l.log.Aborted(nil, lost[0].From, lost[len(lost)-1].To, math.MaxInt)
	if errors.Is(err, wal.ErrCorrupt) {
		l.r.m.Suspect(l.r.id, lost[0].From)
	}
	return l.p.NewRepair(lost, aborted), err
}

// withhold waits until the leader knows how far the repaired log will be compacted.
func (l loadedLog) withhold(repair *partition.Repair) error {
	m := l.r.m
	var leader int32
	if !l.ifValid(func() { leader = l.p.Withhold(repair) }) {
		return errInterrupted
	}
	if leader < 0 {
		return nil
	}
	m.fetchers.refresh(l.r.id)
	source := m.brokerSource(leader)
	for pause := 10 * time.Millisecond; !repair.ConfirmWithheld(source.ask); pause *= 2 {
		if source.err != nil || pause > 2*time.Second || !m.repairs.sleep(pause) {
			return errors.Join(fmt.Errorf("the leader, broker %d, has not confirmed that compaction waits "+
				"for this replica", leader), source.err)
		}
	}
	return nil
}

// commitRepair swaps the repaired segment in, and updates the partition.
func (l loadedLog) commitRepair(repair *partition.Repair, patch *wal.Patch) error {
	return l.change(func(e *partition.Effects) error {
		forgetFrom, ok := l.p.CheckRepair(repair)
		if !ok {
			return wal.ErrChanged
		}
		commit := func() error {
			l.p.Repaired(repair, e) // the swap may have happened in spite of an error
			l.r.hintCompaction()
			return patch.Commit(repair.Dirty())
		}
		if forgetFrom < 0 {
			return commit()
		}
		return l.rebuildState(forgetFrom, e, commit)
	})
}

// change commits the removal of damage, which may have stopped compaction and retention.
func (l loadedLog) change(fn func(*partition.Effects) error) error {
	return l.commit(func(e *partition.Effects) error {
		l.r.m.cleaner.forget(l.r)
		l.r.retainAtMs = math.MinInt64
		return fn(e)
	})
}

// rebuildState removes the derived state from an offset on, calls change, and derives the state from
// the log again. The caller holds l.r.mu.
func (l loadedLog) rebuildState(from int64, e *partition.Effects, change func() error) error {
	err := l.log.ForgetState(from)
	if err != nil {
		l.r.unloadTruncated(e)
		return err
	}
	err = change()
	if failed := l.p.Rebuild(e); failed != nil {
		l.r.unloadTruncated(e)
		return cmp.Or(err, failed)
	}
	l.log.StateRebuilt()
	return err
}

func (run *repairRun) logRepair(r *replica, repair *partition.Repair, damage []wal.Damage) {
	from, to := damage[0].From, damage[0].To
	var sources []string
	size := 0
	for _, f := range repair.Fills {
		from, to = repair.Fills[0].From, f.To
		size += len(f.Batches)
		if name := run.sources[f.Source].name; !slices.Contains(sources, name) {
			sources = append(sources, name)
		}
	}
	if sources == nil {
		sources = []string{"its own intact batches"}
	}
	run.m.noteRepaired(r, wal.Damage{From: from, To: to, File: damage[0].File, Reason: damage[0].Reason}, size, sources)
}

func (m *Manager) noteRepaired(r *replica, d wal.Damage, size int, sources []string) {
	m.repairs.files.Add(1)
	m.repairs.bytes.Add(int64(size))
	m.log.Info("repaired a damaged segment", "partition", r.name, "from", d.From, "to", d.To,
		"bytes", size, "source", strings.Join(sources, ", "), "file", d.File, "reason", d.Reason)
	m.scrubs.noteRepair(r.id, d, sources)
}

// explain records why no source has helped.
func (run *repairRun) explain(repair *partition.Repair) {
	if len(run.sources) == 0 {
		run.addReason("the partition has no other replica")
	}
	for i, s := range run.sources {
		why := cmp.Or(repair.Rejected[i], "it has no intact copy")
		if s.err != nil {
			why = s.err.Error()
		}
		run.addReason("%s: %s", s.name, why)
	}
}

// result looks at what remains.
func (run *repairRun) result() repairResult {
	l, code := run.m.loadLog(run.id, jobRead, func(l loadedLog) {
		if len(l.r.damage()) == 0 {
			l.p.EndRepairs()
		} else if run.m.steadyMs() >= l.r.awaitsRepairUntilMs {
			l.p.AwaitRepair(false)
		}
	})
	if r := run.m.replicas.get(run.id); r != nil {
		run.name = r.name
	}
	if code == protocol.KafkaStorageError {
		run.mustRetry = true // the load has logged why
		return repairResult{reason: "the log cannot be loaded", isUnknown: true}
	}
	if l.log == nil {
		return repairResult{}
	}
	damage := l.log.Damage()
	if len(damage) == 0 && !run.hasDoubts {
		return repairResult{}
	}
	return repairResult{
		reason:       cmp.Or(strings.Join(run.reasons, "; "), wal.ErrChanged.Error()),
		lacksRecords: slices.ContainsFunc(damage, func(d wal.Damage) bool { return d.From < d.To }),
		hasDoubts:    run.hasDoubts,
	}
}
