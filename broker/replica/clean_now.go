package replica

import (
	"context"
	"errors"
	"time"

	"weir/broker/partition"
	"weir/internal/steady"
	"weir/protocol"
	"weir/wal"
)

// CleanNow starts a new segment in a replica's log, and runs retention and compaction on it, whatever
// its dirty ratio. It returns when they are done.
func (m *Manager) CleanNow(ctx context.Context, id partition.ID) error {
	var r *replica
	var job cleanJob
	for isClaimed := false; !isClaimed; {
		code, _ := m.withReplica(id, func(x *replica) {
			if r, isClaimed = x, !x.cleaning; isClaimed {
				x.cleaning = true
				job = cleanJob{p: x.p, log: x.log, topic: x.topic, upto: x.p.Decided(), keepFrom: x.p.CompactedByAll()}
			}
		})
		if code != protocol.None {
			return code
		}
		if !isClaimed { // the cleaner is at work on it
			if err := steady.Sleep(ctx, time.Millisecond); err != nil {
				return err
			}
		}
	}
	var err error
	if log, ok := job.log.(*wal.Log); ok {
		err = wal.FinishLastSegment(log, log.End())
	}
	r.mu.Lock()
	compacts := job.topic.cfg.CleanupCompact
	if compacts && (r.hasOlder() || r.uncleanable || m.moves.isMoving(r.name)) { // see findCleanJob
		err = errors.New("the log cannot be compacted now: it has remote records, is damaged, or is being moved")
	}
	compacts = compacts && err == nil
	r.cleaning = compacts
	r.mu.Unlock()
	if !compacts {
		r.deleteOldSegments()
		return err
	}
	s := m.cleaner.settings()
	job.onlyExpire = true // also removes expired tombstones if nothing is dirty
	return m.cleaner.cleanLog(wal.NewCleaner(s.mapBytes, s.loadFactor, s.ioBytes), r, job)
}
