package replica

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// jobBed runs the real jobs, started by their timers, on three directories on disk. It can pause a job
// where the job calls the file system, a remote log or the clock.
type jobBed struct {
	*movers
	parts    sync.Map // of *jobPart, by topic
	pauseIn  atomic.Pointer[string]
	resumed  chan struct{}
	resume   func()
	misreads atomic.Bool // the scrub finds no files
	scrubs   sync.Once
}

// jobLog is a log for which no job is due yet.
type jobLog struct {
	id    partition.ID
	topic string
	dir   int
	part  *jobPart
}

// The offsets of a jobLog. Each record has its own segment, and all but the first have the same key.
const jobLogStart, jobLogEnd = 40, 46

// testJob starts a job and observes its result.
type testJob struct {
	name    string
	pauseIn string // a function in the middle of the job, which holds no lock
	start   func(*jobBed, jobLog)
	isDone  func(*jobBed, jobLog) bool
}

var (
	retentionJob = testJob{"retention", "expireUncopied",
		func(x *jobBed, l jobLog) { x.set(l.topic, "retention.ms", "3600000") },
		func(x *jobBed, l jobLog) bool { return x.walOf(l).Start() > jobLogStart }}
	compactionJob = testJob{"compaction", "limitStep",
		func(x *jobBed, l jobLog) { x.set(l.topic, "cleanup.policy", "compact,delete") },
		func(x *jobBed, l jobLog) bool { return x.walOf(l).Size() < 4*jobValueBytes }}
	mergeJob = testJob{"merge", "copyOlder",
		func(_ *jobBed, l jobLog) { l.part.toCopy.Store(1) },
		func(_ *jobBed, l jobLog) bool { return l.part.Start() == l.part.End() }}
	moveJob = testJob{"move", "waitBeforeCopying",
		func(x *jobBed, l jobLog) { wantCode(x.t, "move", x.m.MoveLog(l.id, x.cfg.Dirs[2].Path), protocol.None) },
		func(x *jobBed, l jobLog) bool { return x.m.replicas.get(l.id).dir.Load() == x.m.dirs[2] }}
	repairingJob = testJob{"repair", "(*Patch).writeFile",
		(*jobBed).damage,
		func(x *jobBed, l jobLog) bool { return len(x.walOf(l).Damage()) == 0 }}
	scrubJob = testJob{"scrub", "(*Scrubber).readFile",
		func(x *jobBed, _ jobLog) { x.scrubs.Do(func() { x.m.scrubs.dueMs.Store(0) }) },
		func(x *jobBed, l jobLog) bool { return x.m.dirs[l.dir].store.(scrubStore).ScrubState().CompleteMs > 0 }}

	testJobs = []testJob{retentionJob, compactionJob, mergeJob, moveJob, repairingJob, scrubJob}
)

const jobValueBytes = 600_000

// inJobBed runs a subtest, which fails if the manager logs a warning that no test causes.
func inJobBed(t *testing.T, name string, test func(*jobBed)) {
	t.Run(name, func(t *testing.T) {
		inMovers(t, 3, func(b *movers) {
			x := &jobBed{movers: b, resumed: make(chan struct{})}
			x.resume = sync.OnceFunc(func() { close(x.resumed) })
			defer x.resume()
			x.close()
			x.stores, x.cfg.OpenStore, x.cfg.FS = nil, nil, jobFS{vfs.WithoutSync(vfs.OS), x}
			for i := range x.cfg.Dirs {
				x.cfg.Dirs[i].Path, x.cfg.Dirs[i].Disk = t.TempDir(), newProbedDisk(x.t, 5*time.Second)
			}
			x.cfg.Log = slog.New(slog.NewTextHandler(warningFails{x.t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
			x.cfg.AfterFunc = func(d time.Duration, f func()) Timer { x.pauseHere(); return time.AfterFunc(d, f) }
			x.cfg.Older = func(topic string, _ partition.ID) remotelog.Part {
				part, _ := x.parts.Load(topic)
				return part.(*jobPart)
			}
			x.open()
			x.m.scrubs.dueMs.Store(math.MaxInt64)
			test(x)
		}, "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000", "log.cleaner.io.max.bytes.per.second=1500000",
			"log.retention.ms=-1", "log.segment.bytes=1048576", "log.scrub.interval.ms=60000")
	})
}

type warningFails struct{ t testing.TB }

func (w warningFails) Write(line []byte) (int, error) {
	if !bytes.Contains(line, []byte(errMisread.Error())) {
		w.t.Errorf("logged: %s", line)
	}
	return len(line), nil
}

// newLog returns a log with work for the given jobs. Only its first record is older than an hour.
func (x *jobBed) newLog(topic string, dir int, jobs ...testJob) jobLog {
	l := jobLog{id: partition.ID{Topic: protocol.UUID{1, byte(x.offset)}}, topic: topic, dir: dir}
	l.part = &jobPart{Part: olderAccounts().Part, x: x}
	merges := false
	for _, job := range jobs {
		merges = merges || job.name == mergeJob.name
	}
	if !merges {
		x.must(l.part.DeleteTo(jobLogStart))
	}
	x.parts.Store(topic, l.part)
	x.change(&controller.TopicRecord{Name: topic, TopicID: l.id.Topic},
		&controller.PartitionRecord{TopicID: l.id.Topic, Replicas: []int32{1, 2}, ISR: one, Leader: 1, LeaderEpoch: 6,
			Directories: []protocol.UUID{dirID(dir), dirID(dir)}})
	for i := range int64(jobLogEnd - jobLogStart) {
		ms, key := x.nowMs(), "k"
		if i == 0 {
			ms, key = ms-7200_000, "old"
		}
		recs := keyed(record.Builder{LeaderEpoch: -1}, ms, key, string(make([]byte, jobValueBytes)))
		wantCode(x.t, "append", x.append(l.id, 1, recs).Code, protocol.None)
	}
	x.settle()
	return l
}

func (x *jobBed) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *jobBed) walOf(l jobLog) (log *wal.Log) {
	useReplica(x.t, x.m, l.id, func(r *replica) { log = r.log.(*wal.Log) })
	return log
}

// settle gives every job that can run the time to finish.
func (x *jobBed) settle() {
	for range 15 {
		idle(time.Second)
		synctest.Wait()
		x.agree()
	}
}

// pause starts a job, and holds it in the middle of its work until resume.
func (x *jobBed) pause(job testJob, l jobLog) {
	x.t.Helper()
	x.pauseIn.Store(&job.pauseIn)
	job.start(x, l)
	x.settle()
	if x.pauseIn.Load() != nil {
		x.t.Fatalf("%s has not reached %s", job.name, job.pauseIn)
	}
	x.wantDone("while it is paused", job, l, false)
}

func isCalledBy(function string) bool { return bytes.Contains(debug.Stack(), []byte(function+"(")) }

func (x *jobBed) pauseHere() {
	if in := x.pauseIn.Load(); in != nil && isCalledBy(*in) && x.pauseIn.CompareAndSwap(in, nil) {
		<-x.resumed
	}
}

func (x *jobBed) wantDone(when string, job testJob, l jobLog, want bool) {
	x.t.Helper()
	if got := job.isDone(x, l); got != want {
		x.t.Errorf("%s: %s of %s is done: %t, want %t", when, job.name, l.topic, got, want)
	}
}

// wantLast checks the last record of a log.
func (x *jobBed) wantLast(l jobLog, offset int64) {
	x.t.Helper()
	if got := endOf(x.lastBatch(l)); got != offset+1 {
		x.t.Errorf("the log ends at %d, want %d", got, offset+1)
	}
}

func (x *jobBed) lastBatch(l jobLog) []byte {
	var data record.Data
	defer data.Release()
	log := x.walOf(l)
	x.must(log.Read(&data, log.End()-1, log.End(), 1<<20, true))
	recs, err := copyData(&data)
	x.must(err)
	return recs
}

// damage makes a segment unreadable for a scrub. No records are lost, so its repair needs no other
// replica.
func (x *jobBed) damage(l jobLog) {
	x.misreads.Store(true)
	defer x.misreads.Store(false)
	_, err := (&wal.Scrubber{Step: func(int) error { return nil }, Rebuilt: func(string) {}}).Segment(x.walOf(l), jobLogEnd-2)
	x.must(err)
}

var errMisread = fmt.Errorf("misread: %w", wal.ErrCorrupt)

type jobFS struct {
	vfs.FS
	x *jobBed
}

func (f jobFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if f.x.misreads.Load() && isCalledBy("(*Scrubber).readFile") && isCalledBy("verifySegment") {
		return nil, errMisread
	}
	f.x.pauseHere()
	return f.FS.OpenFile(name, flag, perm)
}

func (f jobFS) Create(name string) (vfs.File, error) {
	f.x.pauseHere()
	return f.FS.Create(name)
}

func (jobFS) Statfs(string) (vfs.Space, error) {
	return vfs.Space{Total: 1 << 40, Usable: 1 << 40}, nil
}

type jobPart struct {
	*remotelogtest.Part
	x          *jobBed
	toCopy     atomic.Int64
	firstReads atomic.Int64 // reads from the start
}

func (p *jobPart) BytesToCopy() int64        { return p.toCopy.Load() }
func (p *jobPart) EndState() ([]byte, error) { return (&copiedPart{Part: p.Part}).EndState() }

func (p *jobPart) Start() int64 {
	p.x.pauseHere()
	return p.Part.Start()
}

func (p *jobPart) Read(ctx context.Context, q *remotelog.Range, b *remotelog.Batches) error {
	if q.From == p.Part.Start() {
		p.firstReads.Add(1)
	}
	p.x.pauseHere()
	return p.Part.Read(ctx, q, b)
}

// newProbedDisk returns the disk of a node in a cluster. It hangs during a sync that a test begins.
func newProbedDisk(t testing.TB, timeout time.Duration) *nodehealth.Disk {
	d := nodehealth.NewDisk(nodehealth.DiskConfig{
		FS: noProbes{}, Timeout: timeout, Changed: func() {}, Log: slog.New(slog.DiscardHandler),
	})
	d.ProbeWhileIdle()
	t.Cleanup(d.Close)
	return d
}

type noProbes struct{}

func (noProbes) Usable(string) (int64, error)                   { return 1 << 40, nil }
func (noProbes) OpenForWriting(string) (nodehealth.File, error) { return nil, fs.ErrPermission }
func (noProbes) Remove(string) error                            { return nil }

// hang returns when a directory counts as hung.
func (x *jobBed) hang(dir int) (end func()) {
	disk := x.cfg.Dirs[dir].Disk
	op := disk.Begin(nodehealth.Sync)
	<-disk.Hanging()
	synctest.Wait()
	return op.End
}
