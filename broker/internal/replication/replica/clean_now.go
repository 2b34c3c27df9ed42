package replica

import (
	"context"
	"errors"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/wal"
)

// CleanNow starts a new segment in a replica's log, and runs retention and compaction on it, whatever
// its dirty ratio. It returns when they are done.
func (m *Manager) CleanNow(ctx context.Context, id partition.ID) error {
	r, code := m.loadForTask(id)
	if code != protocol.None {
		return code
	}
	c := r.enqueue(jobCompaction)
	defer c.release()
	for c.blockers()&^jobMove != 0 { // a move can take hours
		if err := steady.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	var job *cleanJob
	c.renew(func(*claim) { job = m.cleaner.planJob(c) })
	l := r.claim(jobRead, nil)
	if l == nil {
		return errInterrupted
	}
	var err error
	if log, ok := l.log.(*wal.Log); ok {
		err = wal.FinishLastSegment(log, log.End())
	}
	if job == nil && l.topic.cfg.CleanupCompact {
		err = errors.New("the log cannot be compacted now: it has remote records, is damaged, or is being moved")
	}
	if job == nil || err != nil {
		c.handOver()
		return err
	}
	job.onlyExpire = true // also removes expired tombstones if nothing is dirty
	job.untilDone = true
	return m.cleaner.withMemory(ctx, job, func(memory *wal.Cleaner) error {
		return m.cleaner.cleanLog(m.ctx, memory, job)
	})
}
