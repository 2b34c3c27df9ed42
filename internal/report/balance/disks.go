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

// shareWith returns the share of a disk that is in use after size more bytes. It accepts nil.
func (d *disk) shareWith(size int64) float64 {
	if d == nil || d.capacity <= 0 {
		return 0
	}
	return float64(d.used+size) / float64(d.capacity)
}

// excessWith returns the bytes above fullShare after size more bytes. It accepts nil.
func (d *disk) excessWith(size int64) int64 {
	if d == nil || d.capacity <= 0 {
		return 0
	}
	return max(0, d.used+size-int64(fullShare*float64(d.capacity)))
}

func (d *disk) isTooFull() bool { return d.excessWith(0) > 0 }

// takesOver reports whether a replica may move within the limits, and without harm to goal 3.
func (m *model) takesOver(p *partition, from, to int32) bool {
	if !m.admits(p, from, to) {
		return false
	}
	old, d := m.diskOf(p, from), m.diskFor(p, to)
	return d.shareWith(p.Size) <= fillShare || d.shareWith(p.Size) <= old.shareWith(0)+0.01 &&
		d.excessWith(p.Size)-d.excessWith(0) <= old.excessWith(0)-old.excessWith(-p.Size)
}

// relieveDisks moves the largest replicas away from disks that are too full (goal 3).
func (m *model) relieveDisks() {
	var lists [][]*partition // no replica moves to a full disk, so its list stays complete
	for i := range m.brokers {
		from, b := int32(i), &m.brokers[i]
		if b.State > Closed || !slices.ContainsFunc(b.disks, (*disk).isTooFull) {
			continue
		}
		if lists == nil {
			lists = m.bySize()
		}
		for _, p := range lists[from] {
			if p.Size == 0 || !m.diskOf(p, from).isTooFull() {
				continue
			}
			to := m.bestTarget(p, from, func(to int32) bool {
				return m.diskFor(p, to).shareWith(p.Size) <= fillShare && m.mayMove(p, from, to, Repair) &&
					m.keepsRacks(p, from, to) && m.fits(p, to, m.limit)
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
