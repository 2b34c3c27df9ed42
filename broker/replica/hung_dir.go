package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/partition"
	"weir/internal/nodehealth"
	"weir/protocol"
)

// A goroutine that waits for a hung disk cannot be interrupted, and it may hold the lock of a
// partition. In a cluster, the rest of the broker must go on without it:
//
//  1. Once a directory is hung, no request waits for the lock of one of its partitions.
//  2. Work for all directories, such as applying metadata, leaves a directory behind when it hangs.
//  3. The metadata changes of a partition are applied in order. A partition with postponed changes
//     serves no requests, because it may no longer be the leader.
//
// A single broker has nobody to send its clients to, so it waits for its disk.

// isHung reports whether d is hung and other brokers may take over. d may be nil.
func (d *dir) isHung() bool {
	return d != nil && d.Disk.Probed() && d.Disk.State() == nodehealth.Hung
}

// How often and at which interval lockUnlessHung tries a lock. A disk that recovers, or that only
// delays syncs, leaves the lock free most of the time.
const (
	lockTries = 20
	lockPause = time.Millisecond
)

// lockUnlessHung locks r. It returns false if the lock is held by a goroutine that waits for a hung
// disk.
func (r *replica) lockUnlessHung() bool {
	if !r.dir.Load().isHung() {
		r.mu.Lock()
		return true
	}
	for range lockTries {
		if r.mu.TryLock() {
			return true
		}
		time.Sleep(lockPause) // a mutex has no wait with a timeout
	}
	return false
}

// awaitUnlessHung runs work, and waits until it is done or d hangs. If d hangs first, it returns a
// channel that is closed when work is done, and otherwise nil.
func (d *dir) awaitUnlessHung(work func()) <-chan struct{} {
	if d == nil || !d.Disk.Probed() {
		work()
		return nil
	}
	done := make(chan struct{})
	d.m.busy.Go(func() {
		defer close(done)
		work()
	})
	select {
	case <-done:
		return nil
	case <-d.Disk.Hanging():
		return done
	}
}

// forEachDir calls work for each directory that is not hung, and does not wait for one that hangs
// meanwhile.
func (m *Manager) forEachDir(work func(*dir)) {
	for _, d := range m.dirs {
		if !d.isHung() {
			d.awaitUnlessHung(func() { work(d) })
		}
	}
}

// forEachResponsive is like forEachDir for the replicas for which a task may be due.
func (m *Manager) forEachResponsive(task taskSet, work func(*replica)) {
	due := m.due.list(task)
	if len(due) == 0 {
		return
	}
	m.forEachDir(func(d *dir) {
		for _, r := range due {
			if r.dir.Load() == d {
				r.visit(task, work)
			}
		}
	})
}

// backlog holds the metadata changes that wait for hung directories. Each directory has one
// goroutine for them, because every blocked system call takes a thread.
type backlog struct {
	size atomic.Int64 // of partitions

	mu         sync.Mutex
	partitions map[partition.ID]postponed
	queues     map[*dir][]postponedChange
}

type postponed struct {
	in      *dir // whose queue has the changes
	changes int
}

type postponedChange struct {
	id    partition.ID
	apply func()
}

// queueOf returns the directory whose queue has changes of a partition, or nil.
func (b *backlog) queueOf(id partition.ID) *dir {
	if b.size.Load() == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.partitions[id].in
}

func (b *backlog) add(d *dir, change postponedChange) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queues == nil {
		b.queues = map[*dir][]postponedChange{}
		b.partitions = map[partition.ID]postponed{}
	}
	b.partitions[change.id] = postponed{d, b.partitions[change.id].changes + 1}
	b.size.Store(int64(len(b.partitions)))
	if b.queues[d] = append(b.queues[d], change); len(b.queues[d]) == 1 {
		d.m.busy.Go(func() { b.drain(d, change) })
	}
}

// drain applies the changes of a directory. Each stays in the queue until it is applied.
func (b *backlog) drain(d *dir, change postponedChange) {
	for more := true; more; {
		change.apply()
		b.mu.Lock()
		if left := b.partitions[change.id].changes - 1; left > 0 {
			b.partitions[change.id] = postponed{d, left}
		} else {
			delete(b.partitions, change.id)
		}
		b.size.Store(int64(len(b.partitions)))
		b.queues[d] = b.queues[d][1:]
		if more = len(b.queues[d]) > 0; more {
			change = b.queues[d][0]
		} else {
			delete(b.queues, d)
		}
		b.mu.Unlock()
	}
}

// applyOrPostpone applies a change of the metadata to the partition whose log has the given name.
// Only Apply calls it.
func (m *Manager) applyOrPostpone(id partition.ID, name string, apply func()) {
	d := m.backlog.queueOf(id)
	if d == nil {
		if d = m.dirWithLog(id, name); !d.isHung() {
			done := d.awaitUnlessHung(apply)
			if done == nil {
				return
			}
			apply = func() { <-done }
		}
	}
	m.backlog.add(d, postponedChange{id, apply})
}

// dirWithLog returns the directory of a log, or nil if none was chosen.
func (m *Manager) dirWithLog(id partition.ID, name string) *dir {
	if len(m.dirs) == 1 {
		return m.dirs[0]
	}
	if r := m.replicas.get(id); r != nil && r.dir.Load() != nil {
		return r.dir.Load()
	}
	for _, d := range m.dirs {
		if has, _ := d.findLog(name); has {
			return d
		}
	}
	return nil
}

// unresponsive returns the response for a partition that waits for a hung disk. Clients then ask
// for the current leader.
func (m *Manager) unresponsive(id partition.ID) (protocol.Code, leaderHint) {
	if p := m.image.Load().Partition(id.Topic, id.Partition); p != nil && p.Leader != m.cfg.NodeID {
		return protocol.NotLeaderOrFollower, leaderHint{p.Leader, p.LeaderEpoch}
	}
	return protocol.NotLeaderOrFollower, noHint
}
