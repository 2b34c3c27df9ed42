package sim

import (
	"weir/broker/internal/replication/partition/memlog"
	"weir/controller"
)

// disk is the state of a broker's disk. It survives a crash of the broker.
type disk struct {
	hung, full bool
	reported   bool // the broker has noticed the problem
	// holdsMetadata is set if a hang also keeps the broker from applying metadata.
	holdsMetadata bool
	waiting       []func() // syncs that end when the disk responds again
}

// injectDiskFault makes a random disk hang or fill up, and plans the next fault.
func (w *World) injectDiskFault(until int64) {
	if w.now >= until || w.noFaults {
		return
	}
	w.schedule(w.randomBetween(100, 2*w.PauseMs), func() { w.injectDiskFault(until) })
	b := w.chooseVictim()
	if b.disk.hung || b.disk.full {
		return
	}
	hung := w.chance(500)
	ms := w.randomBetween(100, 1200)
	b.disk = disk{hung: hung, full: !hung, holdsMetadata: w.chance(500)}
	w.note("the disk of broker %d is sick for %d ms: %+v", b.id, ms, b.disk)
	w.schedule(w.randomBetween(0, 99), func() { b.disk.reported = true })
	w.schedule(ms, b.healDisk)
}

func (b *broker) healDisk() {
	waiting := b.disk.waiting
	b.disk = disk{}
	for _, finish := range waiting {
		finish()
	}
}

// sickness returns what the broker's heartbeat says about its disk.
func (b *broker) sickness() *controller.Sickness {
	s := &controller.Sickness{Slow: b.disk.hung}
	switch dirs := [][16]byte{b.dirID()}; {
	case b.disk.hung && b.disk.reported:
		s.Hung = dirs
	case b.disk.full && b.disk.reported:
		s.Full = dirs
	}
	for _, id := range b.w.partitions {
		if l := b.logs[id]; l != nil && l.Damage() != nil {
			s.Damaged = append(s.Damaged, controller.PartitionID(id))
			if r := b.replicas[id]; r != nil && r.isBlocked {
				s.Blocked = append(s.Blocked, controller.PartitionID(id))
			}
		}
	}
	return s
}

func (b *broker) dirID() [16]byte { return [16]byte{0xd, byte(b.id)} }

// afterSync calls finish when a sync that starts now has ended.
func (b *broker) afterSync(finish func()) {
	life := b.incarnation
	b.schedule(b.w.syncTime(), func() {
		if !b.disk.hung {
			finish()
			return
		}
		b.disk.waiting = append(b.disk.waiting, func() {
			if b.up && b.incarnation == life {
				finish()
			}
		})
	})
}

// rejectWrites makes the next append to l fail if the disk is full. Call the result afterwards.
func (b *broker) rejectWrites(l *memlog.Log) (done func()) {
	if b.disk.full {
		l.FailAppends = 1
	}
	return func() { l.FailAppends = 0 }
}
