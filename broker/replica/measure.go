package replica

import (
	"slices"

	"weir/broker/metrics"
	"weir/broker/partition"
	"weir/controller"
)

// Measure adds to a snapshot what the metrics of topics, partitions and log directories need. It
// loads no log.
func (m *Manager) Measure(s *metrics.Snapshot) {
	img := m.image.Load()
	m.topics.measure(img, s)
	s.Repairs.Damaged = len(m.Damaged())
	layers := m.layers(img)
	common := int32(layers.Int64(minISR))
	unread := m.idlePartitions()
	for t := range img.Topics() {
		least := common
		if img.Config(controller.TopicConfig, t.Name)[minISR] != "" {
			least = m.topic(t).cfg.MinInsyncReplicas
		}
		for n, p := range t.Partitions {
			if !slices.Contains(p.Replicas, m.cfg.NodeID) {
				continue
			}
			id := partition.ID{Topic: t.ID, Partition: int32(n)}
			s.Replicas = append(s.Replicas, metrics.Replica{
				Topic:  t.Name,
				ID:     id.Partition,
				Meta:   p,
				MinISR: least,
			})
			out := &s.Replicas[len(s.Replicas)-1]
			if replica := m.replicas.get(id); replica != nil {
				replica.measure(out)
			} else if unread[id] {
				out.Start = -1
				out.End = -1
				out.High = -1
				out.Size = m.unreadSize(logName(t.Name, id))
			} else if part := m.olderPart(t.Name, id); part != nil && part.Start() >= 0 {
				out.Start = part.Start()
				out.End = part.End()
				out.High = part.End()
			}
		}
	}
	for index, info := range m.Dirs(false) {
		s.Dirs = append(s.Dirs, metrics.Dir{
			Path:   info.Path,
			Online: info.Code == 0,
			Total:  info.TotalBytes,
			Free:   info.UsableBytes,
			Stray:  m.dirs[index].straySize(),
		})
	}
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
	if cfg := r.topic.cfg; !cfg.Tiered || cfg.TieredReadOnly {
		out.RetentionPercent = metrics.PercentOf(out.Size, cfg.RetentionBytes)
	}
}
