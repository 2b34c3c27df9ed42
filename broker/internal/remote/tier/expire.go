package tier

import (
	"slices"
	"strings"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/replica"
	"weir/broker/metrics"
)

// keepForeign is how long an object stays whose records are no longer part of the log, if the topic
// keeps its records for ever. An operator may want them back after an unclean election.
const keepForeign = 7 * 24 * time.Hour

// chores is what the leader has to clean up in the bucket.
type chores struct {
	spare                []garbage
	foreign              []object.Object // objects of replicas that lost their records
	cuts                 []string        // keys of objects that say where the partition starts
	savedCut             int64           // the highest of these offsets
	listedStart          int64           // where the partition started when its objects were listed
	abandoned            int             // the number of abandoned objects
	needsCut, needsFence bool            // see settle
	next                 fence           // from nextFence
}

// garbage is an object that no broker reads any more.
type garbage struct {
	key  string
	size int64 // 0 if the object has no records
}

// expire deletes the objects of a partition that retention or DeleteRecords have removed, and
// garbage.
func (s *Store) expire(topic string, p *part, c *replica.Copyable) error {
	now := s.cfg.Now().UnixMilli()
	p.expireForeign(c, now)
	v := p.view.Load()
	start := v.start
	n := s.expiredObjects(v.objects, c, now)
	if n > 0 {
		start = max(start, v.objects[n-1].End)
	}
	if n == len(v.objects) && start < v.end && p.hasExpired(c, now) {
		start = v.end // also what the bucket lacks
	}
	p.addDropped()
	p.measureDeletion(p.appendGarbage(slices.Clip(p.spare), v.objects[:n]))
	// First the bucket gets the new start, then readers, and then the objects are deleted. So the
	// start never moves back, and a crash leaves no gap.
	if start > p.savedCut && start > p.listedStart {
		if err := s.saveCut(p, start); err != nil {
			return err
		}
	}
	if err := p.DeleteTo(start); err != nil {
		return err
	}
	if start > v.start {
		s.log.Info("retention deleted remote records", "topic", topic, "partition", p.id.Partition, "from", v.start, "to", start,
			"retention_ms", c.Config.RetentionMs, "retention_bytes", c.Config.RetentionBytes)
	}
	p.addDropped()
	return s.deleteSpare(p)
}

// addDropped adds the objects that readers no longer see to the spare ones.
func (p *part) addDropped() {
	p.mu.Lock()
	dropped := p.dropped
	p.dropped = nil
	p.mu.Unlock()
	if len(dropped) == 0 {
		return
	}
	p.spare = append(p.spare, dropped...)
	slices.SortFunc(p.spare, func(a, b garbage) int { return strings.Compare(a.key, b.key) })
	p.spare = slices.Compact(p.spare) // a new list of the bucket has them, too
}

// expiredObjects returns the number of objects that exceed the retention of the topic, from the
// first one on.
func (s *Store) expiredObjects(objects []object.Object, c *replica.Copyable, now int64) (n int) {
	if !c.Config.CleanupDelete {
		return 0
	}
	size := int64(0)
	if c.Config.RetentionBytes >= 0 && len(objects) > 0 {
		size = c.BytesFrom(objects[len(objects)-1].End)
		for _, o := range objects {
			size += o.Size
		}
	}
	for _, o := range objects {
		byTime := c.Config.RetentionMs >= 0 && now-o.NewestMs > c.Config.RetentionMs
		size -= o.Size
		bySize := c.Config.RetentionBytes >= 0 && size >= c.Config.RetentionBytes
		if !byTime && !bySize {
			break
		}
		n++
	}
	return n
}

// hasExpired reports whether the topic no longer keeps any record of the part.
func (p *part) hasExpired(c *replica.Copyable, now int64) bool {
	if !c.Config.CleanupDelete {
		return false
	}
	return c.Config.RetentionMs >= 0 && now-p.NewestMs() > c.Config.RetentionMs ||
		c.Config.RetentionBytes >= 0 && c.BytesFrom(c.Start) >= c.Config.RetentionBytes
}

// expireForeign moves the foreign objects that are old enough to the spare ones.
func (p *part) expireForeign(c *replica.Copyable, now int64) {
	keep := keepForeign.Milliseconds()
	if c.Config.RetentionMs >= 0 {
		keep = c.Config.RetentionMs
	}
	p.foreign = slices.DeleteFunc(p.foreign, func(o object.Object) bool {
		isOld := now-o.NewestMs > keep
		if isOld {
			p.spare = p.appendGarbage(p.spare, []object.Object{o})
		}
		return isOld
	})
}

// saveCut stores in the bucket where the partition starts.
func (s *Store) saveCut(p *part, start int64) error {
	key := s.partitionPrefix(p.id) + object.CutName(start)
	old := p.cuts
	p.cuts = append(p.cuts[:len(p.cuts):len(p.cuts)], key) // even a failed upload may have arrived
	if err := s.putBytes(key, nil); err != nil {
		return err
	}
	p.savedCut = start
	p.spare = slices.DeleteFunc(p.spare, func(g garbage) bool { return g.key == key })
	for _, k := range old {
		if k != key {
			p.spare = append(p.spare, garbage{key: k})
		}
	}
	p.cuts = []string{key}
	return nil
}

// deleteAtOnce is the number of objects that one request deletes.
const deleteAtOnce = 1000

// deleteSpare deletes the spare objects of a partition.
func (s *Store) deleteSpare(p *part) error {
	for len(p.spare) > 0 {
		some := p.spare[:min(len(p.spare), deleteAtOnce)]
		keys := make([]string, len(some))
		for i, g := range some {
			keys[i] = g.key
		}
		segments, _ := countSegments(some)
		p.meter[metrics.RemoteDeleteRequests].Add(segments)
		if err := s.cfg.Bucket.Delete(s.ctx, keys); err != nil {
			p.meter[metrics.RemoteDeleteErrors].Add(1)
			return err // the next call tries again
		}
		p.spare = p.spare[len(some):]
		p.measureDeletion(p.spare)
	}
	p.spare = nil
	return nil
}
