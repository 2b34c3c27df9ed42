package replica

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// syncGate counts the syncs and reads of files whose name has a suffix, and can block or fail the syncs.
type syncGate struct {
	vfs.FS
	suffix string
	n      atomic.Int32
	read   atomic.Int64               // bytes
	gate   atomic.Pointer[chan error] // if set, each sync receives its result from it
}

func (g *syncGate) block() chan error {
	results := make(chan error)
	g.n.Store(0)
	g.gate.Store(&results)
	return results
}

func (g *syncGate) Create(name string) (vfs.File, error) { return g.wrap(name)(g.FS.Create(name)) }

func (g *syncGate) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return g.wrap(name)(g.FS.OpenFile(name, flag, perm))
}

func (g *syncGate) wrap(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err == nil && strings.HasSuffix(strings.TrimSuffix(name, ".tmp"), g.suffix) {
			f = gatedFile{f, g}
		}
		return f, err
	}
}

type gatedFile struct {
	vfs.File
	g *syncGate
}

func (f gatedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	f.g.read.Add(int64(n))
	return n, err
}

func (f gatedFile) Sync() error {
	f.g.n.Add(1)
	if results := f.g.gate.Load(); results != nil {
		return <-*results
	}
	return nil
}

// newGatedBed returns a bed with log directories on disk.
func newGatedBed(t *testing.T, dirs int, suffix string) (*bed, *syncGate) {
	b, g := newBed(t, dirs), &syncGate{FS: vfs.Unsynced, suffix: suffix}
	b.close()
	b.cfg.OpenStore, b.cfg.FS = nil, g
	for i := range b.cfg.Dirs {
		b.cfg.Dirs[i].Path = filepath.Join(t.TempDir(), "d")
	}
	b.open()
	return b, g
}

// mustBeUnlocked fails instead of waiting: synctest cannot detect a goroutine that waits for a mutex.
func mustBeUnlocked(t *testing.T, m *Manager, id partition.ID) bool {
	t.Helper()
	r := m.replicas.get(id)
	if !r.mu.TryLock() {
		t.Error("the partition is locked during a sync")
		return false
	}
	r.mu.Unlock()
	return true
}

func TestDeleteRecordsSyncsOncePerDir(t *testing.T) {
	for _, failure := range []error{nil, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			b, g := newGatedBed(t, 2, "wal-checkpoint")
			defer b.close()
			topic := b.topic("t", one, 0, 1, 0, 1, 0, 1)
			var requests []partition.DeleteRequest
			for n := range int32(6) {
				id := partition.ID{Topic: topic, Partition: n}
				b.ok(id, 5)
				b.m.DeleteRecords(id, 1) // creates the checkpoint
				requests = append(requests, partition.DeleteRequest{ID: id, Offset: 3})
			}
			syncs := g.block()
			var results []partition.DeleteResult
			var wg sync.WaitGroup
			wg.Go(func() { results = b.m.DeleteRecordsOf(requests) })
			synctest.Wait()
			for _, q := range requests {
				if mustBeUnlocked(t, b.m, q.ID) {
					b.ok(q.ID, 1)
					wantCode(t, "read before the start is durable", b.read(q.ID, 1).Code, protocol.None)
				}
			}
			syncs <- failure
			close(syncs)
			wg.Wait()
			for i, res := range results {
				want := partition.DeleteResult{LowWatermark: 3}
				if failure != nil && i%2 == 0 {
					want = partition.DeleteResult{Code: protocol.KafkaStorageError, LowWatermark: -1}
				}
				if res != want {
					t.Errorf("partition %d: got %+v, want %+v", i, res, want)
				}
			}
			if n := g.n.Load(); n != 2 {
				t.Errorf("%d syncs for two directories", n)
			}
		})
	}
}

func TestSnapshotAfterDeleteRecordsDoesNotBlockProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, g := newGatedBed(t, 1, ".snapshot")
		defer b.close()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		wantCode(t, "append", b.append(id, 1, sequenced(1, 0, 5, 0)).Code, protocol.None)
		syncs := g.block()
		defer close(syncs)
		b.m.busy.Go(func() { b.m.DeleteRecords(id, 3) })
		synctest.Wait()
		if n := g.n.Load(); n != 1 {
			t.Errorf("%d syncs of a snapshot, want 1", n)
		}
		if mustBeUnlocked(t, b.m, id) {
			b.ok(id, 1)
		}
	})
}

// A follower keeps replicating while it syncs the starts of a response, and reports them afterwards.
func TestFollowerSyncsStartsOnce(t *testing.T) {
	inRing(t, func(x *ring) {
		g := &syncGate{FS: vfs.Unsynced, suffix: "wal-checkpoint"}
		x.stop(2)
		x.fence(2)
		var err error
		if x.nodes[2].disk, err = OpenWAL(DirConfig{Path: t.TempDir()}, wal.Options{FS: g}); err != nil {
			t.Fatal(err)
		}
		x.start(2)
		var requests []partition.DeleteRequest
		for i := range 5 {
			id := x.topic(fmt.Sprint("t", i), 1, 2)
			_, code := x.produce(1, id, 5)
			wantCode(t, "produce", code, protocol.None)
			requests = append(requests, partition.DeleteRequest{ID: id, Offset: 3})
		}
		x.pass(11 * time.Second) // creates the checkpoint
		// A request that has just begun to wait gets all the new starts in one response.
		_, code := x.produce(1, requests[0].ID, 1)
		wantCode(t, "produce", code, protocol.None)
		synctest.Wait()
		syncs := g.block()
		results := x.nodes[1].m.DeleteRecordsOf(requests)
		x.until("the follower syncs", func() bool { return g.n.Load() > 0 })
		for i, q := range requests {
			if !mustBeUnlocked(t, x.nodes[2].m, q.ID) {
				break
			}
			if _, code := x.produce(1, q.ID, 1); code != protocol.None || done(results[i].Ack) {
				t.Errorf("during the sync, produce returns %v; DeleteRecords is done: %v", code, done(results[i].Ack))
			}
		}
		close(syncs)
		x.pass(2 * syncCheckMs * time.Millisecond)
		for i, q := range requests {
			if start := x.logOf(2, q.ID).Start(); start != 3 || !done(results[i].Ack) {
				t.Errorf("the follower starts at %d; DeleteRecords is done: %v", start, done(results[i].Ack))
			}
		}
		if n := g.n.Load(); n != 1 {
			t.Errorf("the follower has synced %d times, want once", n)
		}
	})
}
