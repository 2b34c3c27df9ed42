package replica

import (
	"context"
	"errors"

	"weir/broker/remotelog"
	"weir/wal"
)

// CopyReserve is the free space that must remain when Kafka's records have been copied.
const CopyReserve = mergeReserve

// findSpaceForCopies returns the directories with space for all of their remotelog.Copied parts,
// and logs the others. Kafka's files can be removed only when everything is copied, so the space of
// a partial copy would never come back.
func (m *Manager) findSpaceForCopies() map[*dir]bool {
	type need struct {
		parts      int64
		largestLog int64 // each log is on the disk twice during its merge
		stays      bool
	}
	needs := map[*dir]need{}
	m.forEachDue(taskMerge, func(r *replica) {
		r.mu.Lock()
		part, ok := r.older.(remotelog.Copied)
		ok = ok && r.p != nil && r.hasOlder()
		log, d := r.log, r.dir.Load()
		r.mu.Unlock()
		if ok {
			n, bytes := needs[d], part.BytesToCopy()
			needs[d] = need{n.parts + bytes, max(n.largestLog, log.Size()), n.stays || bytes == 0}
		}
	})
	hasSpace := map[*dir]bool{}
	for d, n := range needs {
		if n.stays {
			continue
		}
		needed := n.parts + n.largestLog + CopyReserve
		_, free, err := d.store.Room()
		hasSpace[d] = err != nil || free >= needed
		if now := m.steadyMs(); !hasSpace[d] && now >= d.warnOfCopyAtMs.Load() {
			d.warnOfCopyAtMs.Store(now + mergePause.Milliseconds())
			m.log.Warn("not enough free space to copy Apache Kafka's records, so they are read from its "+
				"segments, which cannot be removed: free some space, enlarge the volume, or "+
				"set kafka.data.copy=false",
				"dir", d.Path, "needed_mb", (needed+1e6-1)/1e6, "free_mb", free/1e6)
		}
	}
	return hasSpace
}

// copyFailed reports why a remotelog.Copied was not copied. Only a temporary error is worth another
// attempt, which reads the whole partition.
func (g *merge) copyFailed(err error) {
	if errors.Is(err, errCleanerStops) || errors.Is(err, wal.ErrClosed) || errors.Is(err, wal.ErrOffline) {
		return
	}
	r := g.r
	retry := "in " + mergePause.String()
	if !isTemporary(err) {
		retry = "after a restart"
		r.mu.Lock()
		r.uncleanable = r.uncleanable || r.p == g.p
		r.mu.Unlock()
	}
	r.logError("cannot copy the records of a partition, so they are read from Apache Kafka's segments, which "+
		"cannot be removed", err, "retry", retry)
}

// expireUncopied applies retention to the records that are only in a remotelog.Copied. It reports
// whether none are left. Until then the log must keep all of its records, or consumers would skip
// from the older part to its start without an error. The part expires as a whole.
func (r *replica) expireUncopied(part remotelog.Copied, log Log, bounds wal.Retention) (bool, error) {
	if part.Start() >= min(part.End(), log.Start()) {
		return true, nil
	}
	if bounds.Bytes < 0 || log.Size() < bounds.Bytes {
		if bounds.Ms < 0 {
			return false, nil
		}
		since := r.m.nowMs() - bounds.Ms
		// The log is asked first, because the part has to read its segments.
		if at, ok, err := log.SeekTimestamp(since, log.End()); err != nil || ok && at <= log.Start() {
			return false, err
		}
		ctx := context.Background()
		if recent, err := part.FindTime(ctx, since, part.Start()); err != nil || recent.Offset >= 0 {
			return false, err
		}
		// Messages of format 0 have no timestamps, so their age is unknown.
		if newest, err := part.FindMaxTime(ctx); err != nil || newest.Offset < 0 {
			return false, err
		}
	}
	err := part.DeleteTo(part.End())
	return err == nil, err
}
