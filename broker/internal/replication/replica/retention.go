package replica

import (
	"context"
	"errors"
	"math"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/config"
	"weir/internal/report/nodehealth"
	"weir/wal"
)

// deleteAllOldSegments applies retention to all loaded logs, except those that are known to have
// nothing to delete.
func (m *Manager) deleteAllOldSegments() {
	for _, d := range m.dirs {
		d.deleteOldSegments()
	}
}

// relieveFullDirs applies retention early where writes wait for space.
//
// Differs from Kafka:
//   - a full log directory applies retention every five seconds, and deletes an active segment whose
//     records are all deleted. On a tmpfs that counts toward a memory limit, a directory is full before
//     that limit is reached, and a segment has at most 1/32 of its size, whatever segment.bytes says.
func (m *Manager) relieveFullDirs() {
	for _, d := range m.dirs {
		if d.isFull() {
			d.deleteOldSegments()
		}
	}
}

func (d *dir) isFull() bool { return d != nil && d.Disk.State() == nodehealth.Full }

func (d *dir) deleteOldSegments() {
	now := d.m.nowMs()
	d.scheduler.visit(taskRetention, func(_ context.Context, r *replica) { r.retainIfDue(now) })
}

// deleteOldSegments deletes whole segments of one log, below its high watermark.
func (r *replica) deleteOldSegments() { r.retainIfDue(math.MaxInt64) }

// retainIfDue is deleteOldSegments, unless the log is known to have nothing to delete by a time.
func (r *replica) retainIfDue(byMs int64) {
	var isDue bool
	var hw, start, end int64
	var part remotelog.Part
	c := r.claim(jobRetention, func(*claim) {
		isDue = byMs >= r.retainAtMs
		hw, start, end, part = r.offlineHW, r.log.Start(), r.log.End(), r.older
		if r.p != nil {
			hw = r.p.HighWatermark()
		}
	})
	defer c.release()
	if !isDue {
		return
	}
	log, cfg := c.log, c.topic.cfg
	if log.Size() == 0 {
		r.setNextRetention(c, end, math.MaxInt64)
		return
	}
	bounds := wal.Retention{Bytes: -1, Ms: -1, Upto: hw}
	if cfg.CleanupDelete {
		bounds.Bytes, bounds.Ms = cfg.RetentionBytes, r.retentionMs(cfg, start)
	}
	if tier, isTiered := part.(remotelog.Tiered); isTiered && cfg.Tiered {
		if err := r.deleteExpired(c, tier, bounds); err != nil {
			r.logError("retention failed", err)
			return
		}
		bounds.Bytes, bounds.Ms = cfg.LocalRetention()
		bounds.Upto = min(hw, tier.Highest()+1) // the rest is not uploaded yet
		bounds.HasCopy = true
		noteOlder(log, tier, c.topic)
	}
	if start == end && r.dir.Load().isFull() { // otherwise the active segment keeps its deleted records
		bounds.Bytes, bounds.Upto = 0, min(bounds.Upto, end)
	}
	if bounds.Bytes < 0 && bounds.Ms < 0 && start != end {
		r.setNextRetention(c, end, math.MaxInt64)
		return
	}
	if part, ok := part.(remotelog.Copied); ok {
		if expired, err := r.expireUncopied(part, log, bounds); !expired {
			if err != nil {
				r.logError("retention failed", err)
			}
			return
		}
	}
	mayDelete := false
	if c.ifValid(func() { mayDelete = r.forgetMerged() }); !mayDelete {
		return
	}
	recordsEnd := c.expiringRecordsEnd(bounds)
	removed, err := c.retain(bounds)
	if err != nil {
		r.logError("retention failed", err)
		return
	}
	if c.p != nil && log.Start() != start {
		_ = c.commit(func(e *partition.Effects) error { // a later generation reads the start from the log
			if removed {
				r.expiredBelow = max(r.expiredBelow, min(recordsEnd, log.Start()))
			}
			r.p.Retained(e)
			return nil
		})
	}
	// Retention by size has nothing more to delete until the next append, unless it had to keep
	// segments because the high watermark, or the upload, was below their end.
	next := int64(math.MaxInt64)
	if bounds.Ms >= 0 || bounds.Upto < end {
		// A loaded log knows the newest timestamp of each segment, so checking it again is cheap.
		next = math.MinInt64
	}
	r.setNextRetention(c, end, next)
}

// retain deletes segments after their producers are in a durable snapshot. Otherwise a retry after a
// crash would be written twice. It also deletes them if the snapshot fails, as on a full disk.
func (c *claim) retain(bounds wal.Retention) (removed bool, err error) {
	if log, ok := c.log.(*wal.Log); ok && c.p != nil {
		bounds.Upto = min(bounds.Upto, log.Expired(bounds))
		if err := c.secureProducers(log, bounds.Upto); err != nil && !errors.Is(err, errInterrupted) && !errors.Is(err, wal.ErrClosed) {
			c.r.logError("partition state could not be saved", err)
		}
	}
	from := c.log.Start()
	removed, err = c.log.Retain(bounds)
	if to := c.log.Start(); removed && to > from {
		message := "retention deleted records"
		if bounds.HasCopy {
			message = "local retention deleted segments that are in tiered storage"
		}
		c.r.logRetention(message, from, to, bounds)
	}
	return removed, err
}

// logRetention logs the deletion of the offsets from from up to, but not including, to.
func (r *replica) logRetention(message string, from, to int64, bounds wal.Retention) {
	r.m.log.Info(message, "partition", r.name, "from", from, "to", to, "retention_ms", bounds.Ms, "retention_bytes", bounds.Bytes)
}

func (c *claim) secureProducers(log *wal.Log, start int64) error {
	if start <= log.Start() {
		return nil
	}
	hasProducers := false
	err := c.commit(func(*partition.Effects) error {
		if hasProducers = c.p.Producers() > 0; !hasProducers {
			return nil
		}
		return c.p.SnapshotFor(start)
	})
	if err != nil || !hasProducers {
		return err
	}
	return log.SyncSnapshots(start)
}

// deleteExpired deletes the segments of a log in tiered storage that need no upload, because
// consumers may no longer read them.
func (r *replica) deleteExpired(c *claim, tier remotelog.Tiered, bounds wal.Retention) error {
	removed, err := c.retain(r.boundsWithoutUpload(bounds, tier))
	if err != nil || !removed {
		return err
	}
	return forgetExpired(tier, c.log.Start())
}

// retentionMs returns the age at which retention deletes the records of a log that begins at start,
// or -1 if they have no such age.
func (r *replica) retentionMs(cfg *config.Topic, start int64) int64 {
	if r.m.beginsWithFixtures(r.id, start) {
		return -1
	}
	return cfg.RetentionMs
}

// isExpired reports whether a timestamp is past the log's retention. The caller holds r.mu.
func (r *replica) isExpired(nowMs, timestampMs int64) bool {
	cfg := r.topic.cfg
	return cfg.CleanupDelete && timestampMs >= 0 && nowMs-timestampMs > cfg.RetentionMs && r.retentionMs(cfg, r.log.Start()) >= 0
}

// boundsWithoutUpload returns the bounds for segments that are not in tiered storage. Consumers may
// no longer read those that have expired, so they need no upload. But retention deletes the first
// records first, and timestamps are in any order. So these segments stay until the uploaded ones
// have expired.
func (r *replica) boundsWithoutUpload(bounds wal.Retention, tier remotelog.Tiered) wal.Retention {
	if r.m.nowMs()-tier.NewestMs() <= bounds.Ms {
		bounds.Ms = -1
	}
	return bounds
}

// setNextRetention records that retention has nothing to delete before atMs, unless something was
// appended in the meantime.
func (r *replica) setNextRetention(c *claim, end, atMs int64) {
	c.ifValid(func() {
		if r.log.End() == end {
			r.retainAtMs = atMs
		} else {
			r.retainAtMs = math.MinInt64
		}
	})
}
