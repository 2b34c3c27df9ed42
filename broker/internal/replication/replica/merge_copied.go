package replica

import (
	"context"
	"errors"

	"weir/broker/internal/replication/remotelog"
	"weir/wal"
)

// CopyReserve is the free space that must remain when Kafka's records have been copied.
const CopyReserve = mergeReserve

// hasSpaceForCopies reports whether d has space for all of its remotelog.Copied parts, and logs if
// not. Kafka's files can be removed only when everything is copied, so the space of a partial copy
// would never come back.
func (d *dir) hasSpaceForCopies() bool {
	var parts int64
	var largestLog int64 // each log is on the disk twice during its merge
	var stays bool
	isCounted := d.scheduler.visit(taskMerge, func(_ context.Context, r *replica) {
		var part remotelog.Copied
		l := r.claim(jobRead, func(*claim) {
			if copied, ok := r.older.(remotelog.Copied); ok && r.hasOlder() {
				part = copied
			}
		})
		if part != nil {
			bytes := part.BytesToCopy()
			parts, largestLog, stays = parts+bytes, max(largestLog, l.log.Size()), stays || bytes == 0
		}
	})
	if !isCounted || stays || parts == 0 {
		return false
	}
	var free int64
	var err error
	if !d.scheduler.run(func(context.Context) { _, free, err = d.store.Room() }) {
		return false
	}
	needed := parts + largestLog + CopyReserve
	hasSpace := err != nil || free >= needed
	if !hasSpace && d.repeats.IsNew(d.m.cfg.Now(), mergePause, "no space for copies") {
		d.m.log.Warn("not enough free space to copy Apache Kafka's records, so they are read from its "+
			"segments, which cannot be removed: free some space, enlarge the volume, or "+
			"set kafka.data.copy=false",
			"dir", d.Path, "needed_mb", (needed+1e6-1)/1e6, "free_mb", free/1e6)
	}
	return hasSpace
}

// copyFailed reports why a remotelog.Copied was not copied. Only a temporary error is worth another
// attempt, which reads the whole partition.
func (g *merge) copyFailed(err error) {
	if errors.Is(err, errInterrupted) || errors.Is(err, wal.ErrClosed) || errors.Is(err, wal.ErrOffline) {
		return
	}
	r := g.r
	retry := "in " + mergePause.String()
	if !isTemporary(err) {
		retry = "after a restart"
		r.m.cleaner.exclude(g.claim)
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
	from := part.Start()
	err := part.DeleteTo(part.End())
	if err == nil {
		r.logRetention("retention deleted remote records", from, part.End(), bounds)
	}
	return err == nil, err
}
