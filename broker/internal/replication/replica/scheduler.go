package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/report/nodehealth"
	"weir/protocol"
)

// A goroutine that waits for a hung disk cannot be interrupted, and it may hold the lock of a
// partition. In a cluster, the rest of the broker must go on without it:
//
//  1. Once a directory is hung, no request waits for the lock of one of its partitions.
//  2. Work for all directories, such as applying metadata, leaves a directory behind when it hangs.
//  3. The metadata changes of a partition are applied in order. A partition with postponed changes
//     serves no requests, because it may no longer be the leader.
//  4. Limits on workers are broker-wide. A worker leaves its job behind when the job's directory
//     hangs, and continues in the other directories.
//
// A single broker has nobody to send its clients to, so it waits for its disk.

// scheduler runs the background work of one log directory.
type scheduler struct {
	d *dir

	mu sync.Mutex
	// due has the replicas that each periodic task visits. A replica is added as soon as the task is
	// due, and removed only by the task, so that a busy partition seldom takes mu.
	due map[taskSet]map[*replica]struct{}
	// postponed has the metadata changes that wait for the disk. One goroutine applies them, because
	// every blocked system call takes a thread.
	postponed []postponedChange
	changes   map[partition.ID]int // how many of them each partition has
}

type postponedChange struct {
	id    partition.ID
	apply func()
}

func newScheduler(d *dir) *scheduler {
	return &scheduler{d: d, due: map[taskSet]map[*replica]struct{}{}, changes: map[partition.ID]int{}}
}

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

// lockForTask is lockUnlessHung for background work, which must not wait for another directory either.
func (r *replica) lockForTask() bool { return r.awaitSwitch() && r.lockUnlessHung() }

// awaitSwitch waits for the last step of a move, which writes to the new directory under r.mu. It
// returns false if one of the two directories is hung.
func (r *replica) awaitSwitch() bool {
	for r.claims.has(jobSwitch) {
		v := r.m.moves.find(r.name)
		if v == nil || !v.to.Disk.Probed() {
			break
		}
		if v.from.isHung() || v.to.isHung() {
			return false
		}
		time.Sleep(lockPause) // a wait for r.mu could not end when a directory hangs
	}
	return true
}

// loadForTask loads a replica, so that a job can claim it.
func (m *Manager) loadForTask(id partition.ID) (loaded *replica, code protocol.Code) {
	if r := m.replicas.get(id); r != nil && !r.awaitSwitch() {
		return nil, protocol.KafkaStorageError
	}
	code, _ = m.withReplica(id, func(r *replica) { loaded = r })
	return loaded, code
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

// stuckMoveWait is how long work may take before it counts as blocked by a move to a hung directory.
// Most work needs no lock that the move holds, and its partition must stay in service.
const stuckMoveWait = time.Second

// awaitUnlessHung is dir.awaitUnlessHung for both directories of a move. It also returns the hung one.
func (v *move) awaitUnlessHung(work func()) (*dir, <-chan struct{}) {
	done := make(chan struct{})
	v.m.busy.Go(func() {
		defer close(done)
		work()
	})
	for {
		select {
		case <-done:
			return nil, nil
		case <-v.from.Disk.Hanging():
			return v.from, done
		case <-time.After(stuckMoveWait):
			if v.to.isHung() {
				return v.to, done
			}
		}
	}
}

// start runs work, and reports whether it has returned. Otherwise the directory is hung and work is
// left behind, so the caller must not touch what work uses. The context ends then, or when the manager
// is closed. Long work must stop with it, because it no longer counts for any limit.
func (s *scheduler) start(work func(context.Context)) bool {
	ctx, cancel := context.WithCancel(s.d.m.ctx)
	defer cancel()
	return s.d.awaitUnlessHung(func() { work(ctx) }) == nil
}

// run is like start, but skips the work if the directory is already hung.
func (s *scheduler) run(work func(context.Context)) bool { return !s.d.isHung() && s.start(work) }

// setDue makes r a member of exactly the given lists.
func (s *scheduler) setDue(r *replica, tasks taskSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for task := taskSet(1); task != 0; task <<= 1 {
		switch {
		case tasks&task == 0:
			delete(s.due[task], r)
		case s.due[task] == nil:
			s.due[task] = map[*replica]struct{}{r: {}}
		default:
			s.due[task][r] = struct{}{}
		}
	}
}

// list returns the replicas for which a task may be due.
func (s *scheduler) list(task taskSet) []*replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.due[task]))
}

// visit is like run for each replica on the list of a task. It removes those for which the task is no
// longer due.
func (s *scheduler) visit(task taskSet, work func(context.Context, *replica)) bool {
	due := s.list(task)
	return len(due) == 0 || s.run(func(ctx context.Context) {
		for _, r := range due {
			if r.dir.Load() != s.d { // it has moved since
				continue
			}
			work(ctx, r)
			if r.lockForTask() {
				r.setListed(r.listed&^task | r.dueTasks())
				r.mu.Unlock()
			}
		}
	})
}

// visitLocked runs a short task in all directories. It calls work with the replica locked, and carries
// out the effects.
func (m *Manager) visitLocked(task taskSet, work func(*replica, *partition.Effects)) {
	for _, d := range m.dirs {
		d.scheduler.visit(task, func(_ context.Context, r *replica) {
			if r.lockForTask() {
				e := takeEffects()
				work(r, e)
				r.unlockAndFinish(e)
				putEffects(e)
			}
		})
	}
}

// postponedIn returns the directory that has postponed changes of a partition, or nil.
func (m *Manager) postponedIn(id partition.ID) *dir {
	if m.postponed.Load() == 0 {
		return nil
	}
	for _, d := range m.dirs {
		s := d.scheduler
		s.mu.Lock()
		n := s.changes[id]
		s.mu.Unlock()
		if n > 0 {
			return d
		}
	}
	return nil
}

func (s *scheduler) postpone(change postponedChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes[change.id]++
	s.d.m.postponed.Add(1)
	if s.postponed = append(s.postponed, change); len(s.postponed) == 1 {
		s.d.m.busy.Go(func() { s.drain(change) })
	}
}

// drain applies the postponed changes. Each stays in the queue until it is applied.
func (s *scheduler) drain(change postponedChange) {
	for more := true; more; {
		change.apply()
		s.mu.Lock()
		if s.changes[change.id]--; s.changes[change.id] == 0 {
			delete(s.changes, change.id)
		}
		s.d.m.postponed.Add(-1)
		s.postponed = s.postponed[1:]
		if more = len(s.postponed) > 0; more {
			change = s.postponed[0]
		} else {
			s.postponed = nil
		}
		s.mu.Unlock()
	}
}

// applyOrPostpone applies a change of the metadata to the partition whose log has the given name.
// Only Apply calls it.
func (m *Manager) applyOrPostpone(id partition.ID, name string, apply func()) {
	d := m.postponedIn(id)
	if d == nil {
		v := m.moves.find(name) // first, because a move changes the directory before it ends
		if d = m.dirWithLog(id, name); !d.isHung() {
			var done <-chan struct{}
			if v != nil && v.to.Disk.Probed() {
				d, done = v.awaitUnlessHung(apply)
			} else {
				done = d.awaitUnlessHung(apply)
			}
			if done == nil {
				return
			}
			apply = func() { <-done }
		}
	}
	d.scheduler.postpone(postponedChange{id, apply})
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

// dirWithPartition is dirWithLog for callers that do not have the name of the log.
func (m *Manager) dirWithPartition(id partition.ID) *dir {
	name := ""
	if t := m.image.Load().TopicByID(id.Topic); t != nil {
		name = logName(t.Name, id)
	}
	return m.dirWithLog(id, name)
}

// unresponsive returns the response for a partition that waits for a hung disk. Clients then ask
// for the current leader.
func (m *Manager) unresponsive(id partition.ID) (protocol.Code, leaderHint) {
	if p := m.image.Load().Partition(id.Topic, id.Partition); p != nil && p.Leader != m.cfg.NodeID {
		return protocol.NotLeaderOrFollower, leaderHint{p.Leader, p.LeaderEpoch}
	}
	return protocol.NotLeaderOrFollower, noHint
}
