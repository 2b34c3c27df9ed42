package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/internal/sys/syserr"
	"weir/protocol"
	"weir/protocol/record"
)

// merge copies the older part of a partition and the log into a new log, which then replaces the
// log. Clients use the partition meanwhile. Afterwards they get all records from the log. It is for
// two kinds of partitions:
//
//   - A compacted partition of a branch, which could not be compacted otherwise. The older part
//     still keeps its records: a reset deletes the log, and the partition then needs the older part
//     again.
//   - Any partition with a remotelog.Copied, which is no longer needed afterwards.
//
// The new log has another name until it is complete. So a restart finds either the old log or the
// new one:
//
//   - <name>-merging is incomplete, and removed.
//   - <name>-merged is complete, and replaces <name>.
type merge struct {
	r     *replica
	ctx   context.Context
	claim *claim
	from  Log // the partition's log
	store Store
	older remotelog.Part
	start int64 // of the older part
	// isCopy is set for a remotelog.Copied. Its transactions end in the log.
	isCopy bool

	// cut has the producers whose last transaction has no end in the older part, and the first
	// offsets of these transactions.
	cut map[int64]int64

	copy *partition.Partition // state of the new log
	log  Log                  // the new log
	buf  []byte
}

const (
	// mergeStep is the size of the records that are copied at once. They share a segment, so
	// mergeStep is not above the smallest segment.bytes.
	mergeStep = 1 << 20
	// mergeReserve is the free space that a merge leaves on the disk. A full disk would take the
	// whole log directory offline.
	mergeReserve = 256 << 20
	// mergePause is the time after which a merge that failed begins again. It may have copied many
	// records.
	mergePause = 10 * time.Minute
)

// mergeOlderParts merges the older parts of partitions into their logs, one after the other.
func (m *Manager) mergeOlderParts() {
	for _, d := range m.dirs {
		hasSpace := d.hasSpaceForCopies()
		d.scheduler.visit(taskMerge, func(ctx context.Context, r *replica) {
			g := &merge{r: r, ctx: ctx}
			g.forgetCopied()
			if !g.begin(hasSpace) {
				return
			}
			err := g.run()
			g.end(err)
			hasSpace = hasSpace && !syserr.IsNoSpace(err)
		})
	}
}

// isNeeded reports whether the older part is to be merged, and whether it is then no longer
// needed. A compacted partition without new records needs no merge. Retention of a topic with
// cleanup.policy=compact,delete would delete the older records of a branch, so that these two parts
// stay separate. The caller holds r.mu.
func (g *merge) isNeeded() (isNeeded, isCopy bool) {
	r := g.r
	if part, ok := r.older.(remotelog.Copied); ok {
		return part.BytesToCopy() > 0, true
	}
	part, ok := r.older.(remotelog.Kept)
	return ok && isOnlyCompacted(r.topic) && r.m.cfg.Static.Bool("log.cleaner.enable") &&
		r.log.Start() < r.log.End() && part.IsComplete(), false
}

// begin reports whether the partition needs a merge. If so, it claims the log until the end.
// A remotelog.Copied is merged only if mayCopy is set.
func (g *merge) begin(mayCopy bool) bool {
	r, m := g.r, g.r.m
	if g.ctx.Err() != nil || !r.claims.admits(jobMerge) || m.steadyMs() < m.cleaner.delayOf(r).mergeAtMs {
		return false
	}
	isNeeded := false
	l := r.claim(jobRead, func(l *claim) {
		if r.hasOlder() && !m.cleaner.isExcluded(l) {
			isNeeded, g.isCopy = g.isNeeded()
			g.older, g.start = r.older, r.older.Start()
		}
	})
	if !isNeeded || g.isCopy && !mayCopy {
		return false
	}
	if g.claim = l.followWith(jobMerge); g.claim.blockers() != 0 {
		g.claim.release()
		return false
	}
	g.from, g.store = l.log, l.dir.store
	return true
}

// forgetCopied tells a remotelog.Copied that the log has its records.
func (g *merge) forgetCopied() {
	r := g.r
	r.claim(jobRead, func(*claim) {
		part, ok := r.older.(remotelog.Copied)
		if !ok || part.Start() == part.End() || r.log.Start() > part.Start() || r.log.End() < part.End() {
			return
		}
		if err := part.DeleteTo(part.End()); err != nil {
			r.logError("could not record that the remote log was copied", err)
		}
	})
}

func isOnlyCompacted(t *topic) bool { return t.cfg.CleanupCompact && !t.cfg.CleanupDelete }

// end ends the merge, whose log is removed if it is not used.
func (g *merge) end(err error) {
	r := g.r
	if removed := g.store.Remove(r.name + mergingSuffix); removed != nil {
		r.logError("could not remove an incomplete log", removed)
	}
	defer g.claim.handOver()
	if err != nil && !errors.Is(err, errInterrupted) {
		atMs := r.m.steadyMs() + mergePause.Milliseconds()
		r.m.cleaner.changeDelay(r, func(d *cleanDelay) { d.mergeAtMs = atMs })
	}
	if err != nil && g.isCopy {
		g.copyFailed(err)
		return
	}
	if err != nil {
		r.m.cleaner.cleanFailed(g.claim, err)
		return
	}
	g.forgetCopied()
	if g.isCopy { // there can be thousands
		r.m.log.Debug("remote records were copied into the local log", "log", r.name)
		return
	}
	r.m.log.Info("remote records were copied into the local log, which can now be compacted", "log", r.name)
}

// run does the work of the merge. The error is errInterrupted if the partition has changed.
func (g *merge) run() error {
	if err := g.openLog(); err != nil {
		return err
	}
	if err := g.copyOlder(); err != nil {
		return err
	}
	if !g.isCopy {
		if err := g.settleTxns(); err != nil {
			return err
		}
	}
	for {
		if err := g.copyLog(); err != nil {
			return err
		}
		if done, err := g.replaceLog(); done || err != nil {
			return err
		}
	}
}

// openLog creates the new log.
func (g *merge) openLog() error {
	name := g.r.name + mergingSuffix
	if err := g.checkStep(0); err != nil {
		return err
	}
	if err := g.store.Remove(name); err != nil {
		return err
	}
	log, err := g.store.Log(name)
	if err == nil {
		err = log.Load()
	}
	if err == nil {
		err = log.Reset(g.start)
	}
	if err != nil {
		return err
	}
	g.log = log
	g.copy, err = g.r.loadCopyState(log, g.claim.topic)
	return err
}

// checkStep is called for every n bytes that were copied. It ends the merge if the partition has
// changed or the disk is nearly full, and limits the speed to that of the cleaner.
func (g *merge) checkStep(n int) error {
	isWanted := false
	g.claim.ifValid(func() { isWanted = g.isWanted() })
	if !isWanted {
		return errInterrupted
	}
	if _, usable, err := g.store.Room(); err == nil && usable < mergeReserve {
		return fmt.Errorf("copy remote records into the local log: %w", syserr.ErrNoSpace)
	}
	return g.r.m.cleaner.limitIO(g.ctx, n)
}

// isWanted reports whether the records that the merge copies are still to be merged. The caller holds
// r.mu.
func (g *merge) isWanted() bool {
	return g.ctx.Err() == nil && (g.isCopy || isOnlyCompacted(g.r.topic)) && g.older.Start() == g.start
}

// copyOlder copies the older part, from the end of the new log on.
func (g *merge) copyOlder() error {
	end := g.older.End()
	for from := max(g.log.End(), g.start); from < end; {
		q := remotelog.Range{
			From:       from,
			Limit:      end,
			MaxBytes:   mergeStep,
			AtLeastOne: true,
			Committed:  len(g.cut) > 0,
		}
		var b remotelog.Batches
		err := g.older.Read(remotelog.Ended, &q, &b)
		n := b.Records.Size
		if err == nil && n > 0 {
			from, err = g.appendOlder(&b)
		}
		b.Records.Release()
		switch {
		case errors.Is(err, context.Canceled), errors.Is(err, remotelog.ErrOffsetOutOfRange):
			return errInterrupted // the records are no longer here
		case err != nil, n == 0:
			return err
		}
		if err := g.checkStep(n); err != nil {
			return err
		}
	}
	return nil
}

// appendOlder appends records of the older part to the new log, and returns the offset after them.
func (g *merge) appendOlder(b *remotelog.Batches) (next int64, err error) {
	recs, err := ReadAll(&b.Records, &g.buf)
	if err != nil {
		return 0, err
	}
	set, err := record.Check(recs)
	if err != nil {
		return 0, err
	}
	next = set.Next
	if len(g.cut) > 0 {
		if recs, err = g.settleBatches(recs, b.Aborted); err != nil || len(recs) == 0 {
			return next, err
		}
	}
	return next, g.append(recs)
}

// copyLog copies the partition's log, except for the newest records, and syncs the new log.
func (g *merge) copyLog() error {
	for g.bytesLeft() > maxFinalBytes {
		n, err := g.copyNext()
		if err == nil {
			err = g.checkStep(n)
		}
		if err != nil {
			return err
		}
	}
	return g.log.Sync(g.log.End())
}

// bytesLeft estimates the bytes that are left to copy.
func (g *merge) bytesLeft() int64 {
	return g.from.Bytes(max(g.log.End(), g.from.Start()), g.from.End())
}

// copyNext copies the next records of the partition's log, and returns their size.
func (g *merge) copyNext() (n int, err error) {
	var d record.Data
	defer func() { d.Release() }()
	// There can be a gap between the older part and the log.
	err = g.from.Read(&d, max(g.log.End(), g.from.Start()), g.from.End(), mergeStep, true)
	if err != nil {
		return 0, err
	}
	if d.Size == 0 {
		return 0, fmt.Errorf("no records after offset %d in a log that ends at %d", g.log.End(),
			g.from.End())
	}
	recs, err := ReadAll(&d, &g.buf)
	if err != nil {
		return 0, err
	}
	return d.Size, g.append(recs)
}

// append appends whole batches to the new log, as a follower does. So the log gets its leader
// epochs and its index of aborted transactions.
func (g *merge) append(recs []byte) error {
	set, err := record.Check(recs)
	if err != nil {
		return err
	}
	e := takeEffects()
	defer putEffects(e)
	code, err := g.copy.AppendAsFollower(&partition.Fetched{
		Records:       recs,
		Offset:        g.log.End(),
		HighWatermark: math.MaxInt64,
		LogStart:      g.start,
	}, set, e)
	if err == nil && code != protocol.None {
		err = code
	}
	if err == nil && e.Snapshot {
		err = g.copy.SaveSnapshot()
	}
	return err
}

// replaceLog copies the rest, and replaces the partition's log with the new log. It returns false
// if too much is left to copy, because requests wait meanwhile.
func (g *merge) replaceLog() (done bool, err error) {
	err = g.claim.commit(func(e *partition.Effects) error {
		if !g.isWanted() {
			return errInterrupted
		}
		if g.bytesLeft() > 2*maxFinalBytes {
			return nil
		}
		if err := g.completeLog(); err != nil {
			return err
		}
		done = true
		return g.useLog(e)
	})
	return done, err
}

// completeLog completes the new log. When it returns, the log survives a restart. The caller holds
// r.mu.
func (g *merge) completeLog() error {
	if g.from.Start() == g.from.End() && g.log.End() < g.from.End() {
		// The older part ends in a gap. An empty batch, as compaction leaves it, keeps the end offset.
		last := g.from.End() - 1
		b := record.Builder{BaseOffset: last, LeaderEpoch: partition.EpochAt(g.older.Epochs(), last)}
		if err := g.append(b.Bytes()); err != nil {
			return err
		}
	}
	for g.log.End() < g.from.End() {
		if _, err := g.copyNext(); err != nil {
			return err
		}
	}
	if g.log.End() != g.from.End() || g.log.Start() != g.start {
		return fmt.Errorf("the new log has the offsets %d to %d instead of %d to %d", g.log.Start(),
			g.log.End(), g.start, g.from.End())
	}
	g.log.SetHint(highWatermarkHint, g.r.p.HighWatermark())
	if err := g.copy.SaveSnapshot(); err != nil {
		return err
	}
	return g.store.Rename(g.r.name+mergingSuffix, g.r.name+mergedSuffix)
}

// useLog continues the partition with the new log. After an error, the next request tries it again.
// The caller holds r.mu.
func (g *merge) useLog(e *partition.Effects) error {
	r := g.r
	r.halfMerged = true
	err := r.finishMerge(g.store)
	var log Log
	if err == nil {
		log, err = g.store.Log(r.name)
	}
	if err == nil {
		err = log.Load()
	}
	if err != nil {
		r.unload(e)
		return err
	}
	r.useCopy(log, e)
	return nil
}

// finishMerge gives a complete merged log the name of the partition's log. The caller holds r.mu.
func (r *replica) finishMerge(s Store) error {
	if !r.halfMerged {
		return nil
	}
	err := replaceByMerged(s, r.name)
	r.halfMerged = err != nil
	return err
}

// dropHalfMerged removes a merged log that does not have its name yet, because the partition gets
// an empty log. The caller holds r.mu.
func (r *replica) dropHalfMerged() {
	if !r.halfMerged {
		return
	}
	r.halfMerged = false
	if err := r.dir.Load().store.Remove(r.name + mergedSuffix); err != nil {
		r.logError("could not remove a log", err)
	}
}

// replaceByMerged replaces a log with the merged log. It can be repeated after an error.
func replaceByMerged(s Store, name string) error {
	if err := s.Remove(name); err != nil {
		return err
	}
	return s.Rename(name+mergedSuffix, name)
}
