package replica

import (
	"cmp"
	"slices"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/controller"
)

// Measure adds to a snapshot what the metrics of topics, partitions and log directories need. It
// loads no log. The sizes and offsets in a directory whose disk hangs stay unknown.
func (m *Manager) Measure(s *metrics.Snapshot) {
	img := m.image.Load()
	m.topics.measure(img, s)
	s.Repairs = m.Repairs()
	layers := m.layers(img)
	common := int32(layers.Int64(minISR))
	var all []measured
	for t := range img.Topics() {
		least := common
		if img.Config(controller.TopicConfig, t.Name)[minISR] != "" {
			least = m.topic(t).cfg.MinInsyncReplicas
		}
		for n, p := range t.Partitions {
			if !slices.Contains(p.Replicas, m.cfg.NodeID) {
				continue
			}
			known := metrics.Replica{Topic: t.Name, ID: int32(n), Meta: p, MinISR: least}
			all = append(all, measured{known, partition.ID{Topic: t.ID, Partition: int32(n)}, len(s.Replicas)})
			known.Size, known.Start, known.End, known.High, known.RetentionPercent = -1, -1, -1, -1, -1
			s.Replicas = append(s.Replicas, known)
		}
	}
	dirs := m.Dirs(false)
	s.Dirs = make([]metrics.Dir, len(dirs))
	found := make([][]measured, len(dirs))
	var measuring sync.WaitGroup
	for i, info := range dirs {
		s.Dirs[i] = metrics.Dir{
			Path:   info.Path,
			Online: info.Code == 0,
			Total:  info.TotalBytes,
			Free:   info.UsableBytes,
			Stray:  -1,
		}
		measuring.Go(func() {
			d := m.dirs[i]
			if r, ok := metrics.Collect(s, d.Path, func() dirMeasures { return d.measure(all) }); ok {
				found[i], s.Dirs[i].Stray = r.replicas, r.stray
			}
		})
	}
	measuring.Wait()
	for _, list := range found {
		for _, r := range list {
			s.Replicas[r.index] = r.Replica
		}
	}
}

// measured is a replica with its index in a snapshot.
type measured struct {
	metrics.Replica
	id    partition.ID
	index int
}

type dirMeasures struct {
	replicas []measured
	stray    int64
}

// measure measures the replicas that are in d. It can wait for d's disk, but not for another
// directory's. Replicas without a directory are counted in the first one.
func (d *dir) measure(all []measured) (out dirMeasures) {
	m := d.m
	unread := m.idlePartitions()
	for _, x := range all {
		r := m.replicas.get(x.id)
		var at *dir
		if r != nil {
			at = r.dir.Load()
		} else if unread[x.id] {
			at = m.dirWithLog(x.id, logName(x.Topic, x.id))
		}
		if cmp.Or(at, m.dirs[0]) != d {
			continue
		}
		if r != nil {
			r.measure(&x.Replica)
		} else if unread[x.id] {
			x.Start, x.End, x.High = -1, -1, -1
			x.Size = m.unreadSize(logName(x.Topic, x.id))
		} else if part := m.olderPart(x.Topic, x.id); part != nil && part.Start() >= 0 {
			x.Start, x.End, x.High = part.Start(), part.End(), part.End()
		}
		out.replicas = append(out.replicas, x)
	}
	out.stray = d.straySize()
	return out
}

const minISR = "min.insync.replicas"

// measure adds the counts of the topics to a snapshot.
func (c *topicCache) measure(img *controller.Image, s *metrics.Snapshot) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s.Deleted = c.deleted
	for id, x := range c.meters {
		if t := img.TopicByID(id); t != nil {
			s.Topics = append(s.Topics, metrics.TopicTotals{Name: t.Name})
			x.AddTo(&s.Topics[len(s.Topics)-1].Totals)
		} else { // the topic is being deleted
			x.AddTo(&s.Deleted)
		}
	}
}

// Totals returns the counts of all topics.
func (m *Manager) Totals() (sum metrics.Totals) {
	c := &m.topics
	c.mu.RLock()
	defer c.mu.RUnlock()
	sum = c.deleted
	for _, x := range c.meters {
		x.AddTo(&sum)
	}
	return sum
}

func (r *replica) measure(out *metrics.Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.dir.Load(); d != nil {
		out.Offline = d.offline.Load()
	}
	if r.log == nil || r.p == nil {
		out.Start = -1
		out.End = -1
		out.High = -1
		return
	}
	out.Size = r.log.Size()
	out.Start = r.p.LogStart()
	out.End = r.log.End()
	out.High = r.p.HighWatermark()
	out.HeldBack = r.heldBackRecords()
	r.p.EachFollowerLag(r.m.nowMs(), func(id int32, offsets, ms int64) {
		out.Followers = append(out.Followers, metrics.Follower{ID: id, Lag: offsets, LagMs: ms})
	})
	if cfg := r.topic.cfg; !cfg.Tiered || cfg.TieredReadOnly {
		out.RetentionPercent = metrics.PercentOf(out.Size, cfg.RetentionBytes)
	}
}
