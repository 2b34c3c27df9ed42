package balance

import (
	"fmt"
	"math"
	"slices"
)

// A full disk stops writes, so space limits all goals. The invariants:
//
//  1. No automatic move takes a disk beyond the limit, or to a broker whose space is unknown. To restore
//     min.insync.replicas or a second copy, it may use half of the space above the limit.
//  2. A replica needs its space from the start of its move, and frees none before it is reported gone.
//     So the limits hold in whichever order the moves run, and if some never end.
//  3. A removal or a higher replication factor exceeds the limit only if no broker has space below it.

// DefaultDiskPercent is the default of cluster.balance.max.disk.percent.
const DefaultDiskPercent = 80

// anySpace is the limit of what an operator has requested.
const anySpace = math.MaxFloat64

// SharesDisk reports whether two directories of a broker seem to be on one file system. Kafka's protocol
// has only these numbers, which are not measured at the same instant. Separate disks that look alike get
// too few replicas from one plan, but never too many.
func (d Dir) SharesDisk(other Dir) bool {
	return d.Capacity == other.Capacity && max(d.Used-other.Used, other.Used-d.Used) <= d.Capacity/1000
}

// Fill says how full the disk of a log directory is.
type Fill struct {
	Broker  int32  `json:"broker"`
	Dir     string `json:"dir"`
	Percent int    `json:"percent"`
}

// Fill returns how full a directory with a Capacity is, rounded up.
func (d Dir) Fill(broker int32) Fill {
	return Fill{broker, d.Name, int((100*d.Used + d.Capacity - 1) / d.Capacity)}
}

func (f Fill) String() string {
	return fmt.Sprintf("%s on broker %d (%d%%)", f.Dir, f.Broker, f.Percent)
}

// disk is a file system of a broker.
type disk struct {
	capacity int64
	used     int64    // when all moves have ended
	peak     int64    // when all new replicas are complete, and no old one is deleted
	planned  int64    // the part of peak that this plan adds
	open     []string // its directories that take replicas
}

// findDisks groups the directories by file system.
func (b *broker) findDisks(separate bool) {
	dirs := b.Dirs
	if len(dirs) == 0 {
		dirs = []Dir{{Capacity: b.Capacity, Used: b.Used}}
	}
	someKnown := slices.ContainsFunc(dirs, func(d Dir) bool { return d.Capacity > 0 })
	for i, dir := range dirs {
		d := &disk{capacity: dir.Capacity}
		if at := slices.IndexFunc(dirs[:i], dir.SharesDisk); at >= 0 && !separate {
			d = b.byDir[at]
		} else {
			b.disks = append(b.disks, d)
		}
		b.byDir = append(b.byDir, d)
		d.used, d.peak = max(d.used, dir.Used), max(d.peak, dir.Used)
		if !dir.Closed && (dir.Capacity > 0 || !someKnown) {
			d.open = append(d.open, dir.Name)
		}
	}
}

// expect counts what will happen to a copy without the plan: it is deleted, or grows to its full size.
// That includes moves that have ended since the report.
func (b *broker) expect(p *Partition, held Copy) {
	disks := b.disks // it may be on any
	if held.Dir >= 0 {
		disks = b.byDir[held.Dir : held.Dir+1]
	}
	missing := max(0, p.Size-held.Size)
	for _, d := range disks {
		switch {
		case !slices.Contains(p.Replicas, b.ID):
			d.used -= held.Size // on the wrong disk, this only postpones goal 3 until the next report
		case held.Health != BadDir:
			// Replicas in sync also differ by compaction, which must not make a disk look too full to keep them.
			if d.peak += missing; len(disks) == 1 && (held.Size == 0 || held.Health != InSync) {
				d.used += missing
			}
		}
	}
}

// holds reports whether b has a copy of p without the plan, so that a replica there needs no more space.
func (m *model) holds(p *partition, b int32) bool {
	if slices.Contains(p.was, b) {
		return true
	}
	if p.fixed || len(p.Copies) <= len(p.was) {
		return false
	}
	held := m.copyOn(p, b)
	return held != nil && held.Health == InSync
}

// diskOf returns the disk that has b's replica of p, or nil if that is unknown.
func (m *model) diskOf(p *partition, b int32) *disk {
	if disks := m.brokers[b].disks; len(disks) == 1 {
		return disks[0]
	}
	if d := p.added[b]; d != nil {
		return d
	}
	if held := m.copyOn(p, b); held != nil && held.Dir >= 0 {
		return m.brokers[b].byDir[held.Dir]
	}
	return nil
}

// diskFor returns the disk on which b would store a replica of p, or nil.
func (m *model) diskFor(p *partition, b int32) (best *disk) {
	disks := m.brokers[b].disks
	if len(disks) > 1 && m.holds(p, b) {
		return m.diskOf(p, b)
	}
	for _, d := range disks {
		if len(d.open) > 0 && (best == nil || d.peakWith(p.Size) < best.peakWith(p.Size)) {
			best = d
		}
	}
	return best
}

// store adds the bytes of b's replica of p to a disk, which may be nil. They are negative if it leaves.
func (m *model) store(p *partition, b int32, d *disk, bytes int64) {
	if d == nil {
		return
	}
	if d.used += bytes; !m.holds(p, b) {
		d.peak += bytes
		d.planned += bytes
	}
}

func (d *disk) peakWith(size int64) float64 { return d.shareWith(d.peak - d.used + size) }

// fits reports whether b can store a replica of p within a share of a disk, and with a margin for the
// writes during its move.
func (m *model) fits(p *partition, b int32, limit float64) bool {
	d := m.diskFor(p, b)
	if d == nil {
		return false
	}
	hasSpace := d.capacity <= 0 || d.peakWith(p.Size) <= limit && d.capacity-d.peak-p.Size >= min(d.capacity/20, 1<<30)
	return hasSpace && (limit == anySpace || !m.automatic || !m.brokers[b].Unmeasured) || m.holds(p, b)
}

// admits reports whether the limits allow a move for goals 2 to 4. On request, brokers whose disks are
// equally full still balance, such as those on one laptop.
func (m *model) admits(p *partition, from, to int32) bool {
	isRequested := !m.automatic || m.goals == Drain && p.reason == BrokerLeaves
	return m.fits(p, to, m.limit) ||
		isRequested && m.fits(p, to, m.diskOf(p, from).shareWith(0)+0.01) && m.diskOf(p, from).shareWith(0) > m.limit
}

// overfilled returns the disks that end beyond the limit, unless the plan adds next to nothing to them.
func (m *model) overfilled() (all []Fill) {
	for _, b := range m.brokers {
		for _, d := range b.disks {
			if d.planned > d.capacity/1000 && d.peakWith(0) > m.limit {
				all = append(all, Dir{Name: d.open[0], Capacity: d.capacity, Used: d.peak}.Fill(b.ID))
			}
		}
	}
	return all
}
