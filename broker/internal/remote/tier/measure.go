package tier

import (
	"cmp"
	"slices"

	"weir/broker/internal/replication/replica"
	"weir/broker/metrics"
	"weir/protocol"
	"weir/wal"
)

// Measure adds the values of all topics in tiered storage, and of the work for them, to a snapshot.
func (s *Store) Measure(to *metrics.Snapshot) {
	to.Tasks = &metrics.RemoteTasks{
		WaitingReads: s.readers.waiting.Load(),
		IdleReaders:  s.readers.idleShare(),
		IdleCopiers:  s.copiers.idleShare(),
		Reads:        &s.readTimes,
	}
	img := s.image.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	topics := map[protocol.UUID]*metrics.RemoteTotals{}
	for id, part := range s.parts {
		v := part.view.Load()
		t := img.TopicByID(id.Topic)
		if t == nil || v == &unused {
			continue
		}
		sum := topics[id.Topic]
		if sum == nil {
			sum = &metrics.RemoteTotals{Topic: t.Name}
			topics[id.Topic] = sum
		}
		meta := t.Partition(id.Partition)
		leads := meta.Leader == s.cfg.NodeID
		isMeasured := leads && meta.LeaderEpoch == part.measuredFor.Load()
		part.meter.AddTo(sum, isMeasured)
		if isMeasured {
			to.Tiered = append(to.Tiered, metrics.TieredPartition{
				Topic:            t.Name,
				ID:               id.Partition,
				RetentionPercent: part.retentionPercent.Load(),
				LocalPercent:     part.localPercent.Load(),
			})
		}
		if !leads {
			continue
		}
		sum.Value[metrics.RemoteLogMetadataCount] += int64(len(v.objects))
		for _, object := range v.objects {
			sum.Value[metrics.RemoteLogSizeBytes] += object.Size
		}
	}
	to.Remote = []metrics.RemoteTotals{}
	for _, sum := range topics {
		to.Remote = append(to.Remote, *sum)
	}
	slices.SortFunc(to.Tiered, func(a, b metrics.TieredPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.ID, b.ID))
	})
	slices.SortFunc(to.Remote, func(a, b metrics.RemoteTotals) int { return cmp.Compare(a.Topic, b.Topic) })
}

// beginMeasuring forgets the lags that this broker has measured in an earlier leader epoch.
func (p *part) beginMeasuring(epoch int32) {
	if p.measuredFor.Load() != epoch {
		p.measureLag(nil)
		p.measureDeletion(nil)
		p.measuredFor.Store(epoch)
	}
}

// measureSize compares the size of the partition with the limits of retention.
func (p *part) measureSize(c *replica.Copyable) {
	v := p.view.Load()
	size := c.BytesFrom(max(v.end, c.Start))
	for _, o := range v.objects {
		size += o.Size
	}
	localLimit, _ := c.Config.LocalRetention()
	p.retentionPercent.Store(metrics.PercentOf(size, c.Config.RetentionBytes))
	p.localPercent.Store(metrics.PercentOf(c.Log.Size(), localLimit))
}

// measureLag measures how much of the log is not uploaded yet.
func (p *part) measureLag(segments []wal.Segment) {
	size := int64(0)
	for _, segment := range segments {
		size += segment.Size
	}
	p.meter[metrics.RemoteCopyLagSegments].Store(int64(len(segments)))
	p.meter[metrics.RemoteCopyLagBytes].Store(size)
}

// measureDeletion measures how much is to be deleted.
func (p *part) measureDeletion(all []garbage) {
	segments, size := countSegments(all)
	p.meter[metrics.RemoteDeleteLagSegments].Store(segments)
	p.meter[metrics.RemoteDeleteLagBytes].Store(size)
}

// countSegments returns the number and the size of the objects with records.
func countSegments(all []garbage) (n, size int64) {
	for _, g := range all {
		size += g.size
		if g.size > 0 {
			n++
		}
	}
	return n, size
}
