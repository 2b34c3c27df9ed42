package replica

import (
	"math"
	"sync"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/protocol"
	"weir/wal"
)

// A write to a compacted partition hangs with the partition's lock, before the disk counts as hung. A
// goroutine that waits for that lock would stop virtual time.
func TestCompactionBesideHungWrite(t *testing.T) {
	b := newBed(t, 2, "log.cleaner.backoff.ms=1")
	b.close()
	b.cfg.Dirs[0].Disk = newProbedDisk(t, 250*time.Millisecond)
	b.open()
	defer b.close()
	stuck, _ := b.dirtyLog("stuck", wal.Dirty{})
	healthy := partition.ID{Topic: b.topic("healthy", one, 1)}
	b.set("healthy", "cleanup.policy", "compact")
	b.ok(healthy, 1)
	l := b.m.replicas.get(healthy).log.(*memLog)
	compacted := make(chan struct{}, 2)
	l.on(func(wal.Cleaning) error { compacted <- struct{}{}; return nil })
	useReplica(t, b.m, stuck, func(*replica) {
		defer b.cfg.Dirs[0].Disk.Begin(nodehealth.Sync).End()
		for range 2 { // the first round may have passed the stuck partition already
			_ = l.change(func() error { l.dirty = wal.Dirty{Upto: 1, DirtyBytes: 100}; return nil })
			select {
			case <-compacted:
			case <-time.After(20 * time.Second):
				t.Fatal("the healthy directory is not compacted")
			}
		}
	})
}

// The only worker of a job is stuck in a hung directory. The job continues in a healthy one, and in the
// hung one when that recovers.
func TestJobsBesideHungDirectory(t *testing.T) {
	for _, job := range testJobs {
		inJobBed(t, job.name, func(x *jobBed) {
			stuck, healthy := x.newLog("stuck", 0, job), x.newLog("healthy", 1, job)
			x.pause(job, stuck)
			job.start(x, healthy)
			x.settle()
			if job.name != moveJob.name { // moves have no limit on workers
				x.wantDone("beside a busy directory", job, healthy, false)
			}
			endHang := x.hang(0)
			useReplica(x.t, x.m, stuck.id, func(*replica) { x.settle() })
			x.wantDone("beside a hung directory", job, healthy, true)
			endHang()
			x.resume()
			idle(time.Minute)
			x.settle()
			x.wantDone("after the recovery", job, stuck, true)
			x.wantLast(stuck, jobLogEnd-1)
		})
	}
}

// A worker that has given up its slot must not work beside its successor.
func TestJobsThatWereLeftBehindStop(t *testing.T) {
	for _, job := range []testJob{compactionJob, mergeJob} {
		inJobBed(t, job.name, func(x *jobBed) {
			l := x.newLog("t", 0, job)
			x.pause(job, l)
			defer x.hang(0)()
			idle(time.Minute) // from now on, other syncs do not end the hang
			x.resume()
			x.settle()
			x.wantDone("in a hung directory", job, l, false)
		})
	}
}

func TestIdleLogsBesideHungDirectory(t *testing.T) {
	inJobBed(t, "retention", func(x *jobBed) {
		healthy, stuck := x.newLog("healthy", 0), x.newLog("stuck", 1)
		x.close()
		x.m = nil
		retentionJob.start(x, healthy)
		retentionJob.start(x, stuck)
		x.open()
		x.m.scrubs.dueMs.Store(math.MaxInt64) // the scrub would load the logs
		endHang := x.hang(1)
		idle(time.Minute)
		x.wantDone("beside a hung directory", retentionJob, healthy, true)
		if x.m.replicas.get(stuck.id) != nil {
			x.t.Error("a log was loaded from the hung directory")
		}
		endHang()
		x.settle()
		x.wantDone("after the recovery", retentionJob, stuck, true)
	})
}

// stuckRename is a directory that hangs in the last step of a move.
type stuckRename struct {
	Store
	wait func()
}

func (s stuckRename) Rename(from, to string) error {
	s.wait()
	return s.Store.Rename(from, to)
}

// A move hangs in its new directory with the lock of a partition of a healthy one.
func TestJobsBesideMoveToHungDirectory(t *testing.T) {
	for _, job := range []testJob{retentionJob, compactionJob, mergeJob, repairingJob} {
		inJobBed(t, job.name, func(x *jobBed) {
			x.close()
			stuck := make(chan struct{})
			wait := sync.OnceFunc(func() { close(stuck); <-x.resumed })
			x.cfg.OpenStore = func(d DirConfig, o wal.Options) (Store, error) {
				s, err := OpenWAL(d, o)
				if d.ID == dirID(2) {
					s = stuckRename{s, wait}
				}
				return s, err
			}
			x.open()
			x.m.scrubs.dueMs.Store(math.MaxInt64)
			moving, other := x.newLog("moving", 0), x.newLog("other", 0, job)
			idle(copyPause / 2) // between the rounds of the timers
			moveJob.start(x, moving)
			idle(copyPause * 3 / 2)
			x.agree()
			<-stuck
			endHang := x.hang(2)
			wantCode(x.t, "another move", x.m.MoveLog(other.id, x.cfg.Dirs[2].Path), protocol.KafkaStorageError)
			job.start(x, other)
			x.settle()
			x.wantDone("beside the move", job, other, true)
			endHang()
			x.resume()
			x.settle()
			x.wantDone("after the recovery", moveJob, moving, true)
		})
	}
}

// A change of a partition whose move hangs in the new directory does not block later metadata, and is
// applied after the recovery. It waits for a mutex, which would stop virtual time.
func TestMetadataBesideMoveToHungDirectory(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*bed, partition.ID)
		logs   string
	}{
		"deletion": {func(b *bed, id partition.ID) { b.change(&controller.RemoveTopicRecord{TopicID: id.Topic}) }, "[0:u-0]"},
		"config":   {func(b *bed, _ partition.ID) { b.set("t", "retention.ms", "-1") }, "[0:u-0 1:t-0]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := &movers{bed: newBed(t, 2), told: make(chan placement, 1)}
			x.close()
			for i := range x.cfg.Dirs {
				x.cfg.Dirs[i].Disk = newProbedDisk(t, 250*time.Millisecond)
			}
			stuck, recovered := make(chan struct{}), make(chan struct{})
			open := x.cfg.OpenStore
			x.cfg.OpenStore = func(d DirConfig, o wal.Options) (Store, error) {
				s, err := open(d, o)
				return stuckRename{s, func() {
					defer d.Disk.Begin(nodehealth.Sync).End()
					close(stuck)
					select {
					case <-recovered:
					case <-time.After(20 * time.Second):
						t.Error("the metadata waits for the hung directory")
					}
				}}, err
			}
			x.open()
			id := partition.ID{Topic: x.topic("t", one, 0)}
			x.ok(id, 1)
			wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
			x.told <- placement{id, dirID(1)}
			x.agree()
			<-stuck
			test.change(x.bed, id)
			x.ok(partition.ID{Topic: x.topic("u", one, 0)}, 1)
			close(recovered)
			x.close()
			x.wantLogs(test.logs)
		})
	}
}
