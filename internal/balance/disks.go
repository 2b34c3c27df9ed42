package balance

import (
	"cmp"
	"slices"
)

// Shares of a disk. Replicas are moved away above fullShare, but lower goals fill a disk only up to
// fillShare, so that a growing partition does not move back and forth.
const (
	fullShare = 0.80
	fillShare = 0.75
)

// shareWith returns the share of the disks that is in use after size more bytes.
func (b *broker) shareWith(size int64) float64 {
	if b.Capacity <= 0 {
		return 0
	}
	return float64(b.Used+size) / float64(b.Capacity)
}

// excessWith returns the bytes above fullShare after size more bytes.
func (b *broker) excessWith(size int64) int64 {
	if b.Capacity <= 0 {
		return 0
	}
	return max(0, b.Used+size-int64(fullShare*float64(b.Capacity)))
}

// fits reports whether a replica fits at all, with a margin for the writes during its move.
func (b *broker) fits(size int64) bool {
	return b.Capacity <= 0 || b.Capacity-b.Used-size >= min(b.Capacity/20, 1<<30)
}

// takesOver reports whether a replica may move to b without harm to goal 3. Brokers whose disks are
// equally full still balance, such as those on one laptop.
func (b *broker) takesOver(size int64, from *broker) bool {
	return b.shareWith(size) <= fillShare ||
		b.fits(size) && b.shareWith(size) <= from.shareWith(0)+0.01 &&
			b.excessWith(size)-b.excessWith(0) <= from.excessWith(0)-from.excessWith(-size)
}

// relieveDisks moves the largest replicas away from disks that are too full (goal 3).
func (m *model) relieveDisks() {
	var lists [][]*partition // no replica moves to a full disk, so its list stays complete
	for i := range m.brokers {
		from, b := int32(i), &m.brokers[i]
		if b.State > Closed || b.excessWith(0) == 0 {
			continue
		}
		if lists == nil {
			lists = m.bySize()
		}
		for _, p := range lists[from] {
			if b.excessWith(0) == 0 || p.Size == 0 {
				break
			}
			to := m.bestTarget(p, from, func(to int32) bool {
				return m.brokers[to].shareWith(p.Size) <= fillShare && m.mayMove(p, from, to, Repair) &&
					m.keepsRacks(p, from, to)
			})
			if to != none {
				m.move(p, from, to, DiskSpace)
			}
		}
	}
}

// bySize returns for each broker the partitions that may change and have a replica on it, the largest
// first.
func (m *model) bySize() [][]*partition {
	type sized struct {
		size int64
		at   int
	}
	all := make([][]sized, len(m.brokers))
	for b := range all {
		all[b] = make([]sized, 0, m.replicas[b])
	}
	for i := range m.partitions {
		if p := &m.partitions[i]; !p.fixed {
			for _, b := range p.now {
				all[b] = append(all[b], sized{p.Size, i})
			}
		}
	}
	lists := make([][]*partition, len(all))
	for b, on := range all {
		slices.SortFunc(on, func(p, q sized) int {
			if p.size != q.size {
				return cmp.Compare(q.size, p.size)
			}
			return p.at - q.at
		})
		lists[b] = make([]*partition, len(on))
		for i, p := range on {
			lists[b][i] = &m.partitions[p.at]
		}
	}
	return lists
}
