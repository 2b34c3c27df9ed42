package replica

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

const movedRecords = 10

func (x *ring) mustProduce(node int32, id partition.ID, n int) {
	x.t.Helper()
	_, code := x.produce(node, id, n)
	wantCode(x.t, "produce", code, protocol.None)
}

// startMove produces to a new partition on the brokers 1 and 2, and starts to move it from 2 to 3.
func (x *ring) startMove() partition.ID {
	x.t.Helper()
	id := x.topic("t", 1, 2)
	x.mustProduce(1, id, movedRecords)
	x.reassign("t", 1, 3)
	return id
}

func (x *ring) reassign(topic string, replicas ...int32) {
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.decide(q)
}

func (x *ring) isMoved(id partition.ID) bool {
	return slices.Equal(x.state(id).Replicas, []int32{1, 3})
}

// useDisk restarts a broker with an empty log directory on disk.
func (x *ring) useDisk(node int32) (path string, fs *vfs.Fault) {
	x.t.Helper()
	x.stop(node)
	x.fence(node)
	x.pass(10 * time.Second) // its session expires
	path, fs = x.t.TempDir(), vfs.NewFault(vfs.OS, x.t.TempDir())
	disk, err := OpenWAL(DirConfig{Path: path}, wal.Options{FS: fs})
	if err != nil {
		x.t.Fatal(err)
	}
	x.nodes[node].disk = disk
	x.start(node)
	return path, fs
}

// The replica that a move deletes may have been the only durable copy, and the only source of a repair.
func TestPowerFailureAfterMove(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 0))
	inRing(t, func(x *ring) {
		path, fs := x.useDisk(3)
		x.mustProduce(3, x.topic("other", 3, 1), 1)
		x.pass(6 * time.Second) // only the first checkpoint is always synced
		id := x.startMove()
		x.until("the move ends", func() bool { return x.isMoved(id) })
		var name string
		useReplica(x.t, x.nodes[3].m, id, func(r *replica) { name = r.name })
		for range 10 {
			image := x.t.TempDir()
			if err := fs.CrashImage(path, image, rnd); err != nil {
				x.t.Fatal(err)
			}
			if hw, end := savedBounds(x.t, image, name); hw != movedRecords || end != movedRecords {
				x.t.Fatalf("the high watermark is %d and the end offset %d, want %d", hw, end, movedRecords)
			}
		}
	})
}

// savedBounds returns the saved high watermark and the end offset of a log in an unused directory.
func savedBounds(t *testing.T, path, name string) (hw, end int64) {
	t.Helper()
	store, err := OpenWAL(DirConfig{Path: path}, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	log, err := store.Log(name)
	if err == nil {
		err = log.Load()
	}
	if err != nil {
		t.Fatal(err)
	}
	hw, _ = log.Hint(highWatermarkHint)
	end = log.End()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return hw, end
}

func TestMoveWaitsForSync(t *testing.T) {
	inRing(t, func(x *ring) {
		gate := make(chan error)
		x.nodes[3].store.syncGate = gate
		id := x.startMove()
		x.pass(3 * time.Second)
		if _, end := x.end(3, id); end != movedRecords || x.isMoved(id) {
			x.t.Errorf("during the sync, the copy ends at %d and the partition is %+v", end, x.state(id))
		}
		if _, code := x.produce(1, id, 1); code != protocol.None {
			x.t.Errorf("produce during the sync: %v", code)
		}
		close(gate)
		x.until("the move ends", func() bool { return x.isMoved(id) })
	})
}

// A failed sync is repeated, also if the replica is loaded again in between.
func TestMoveWaitsForFailedSync(t *testing.T) {
	inRing(t, func(x *ring) {
		gate := make(chan error)
		x.nodes[3].store.syncGate = gate
		id := x.startMove()
		for range 3 {
			x.pass(2 * time.Second)
			if x.isMoved(id) {
				x.t.Error("the move has ended without a sync")
				break
			}
			if code, _ := x.nodes[3].m.changeReplica(id, (*replica).unload); code != protocol.None {
				x.t.Errorf("unload: %v", code)
			}
			gate <- syscall.EMFILE
		}
		close(gate)
		x.until("the move ends", func() bool { return x.isMoved(id) })
	})
}

// The joining of one added replica does not make the other hold up producers with another sync.
func TestAddedReplicasSyncOnce(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1)
		x.mustProduce(1, id, 1)
		x.reassign("t", 1, 2, 3)
		x.until("all are in sync", func() bool { return len(x.state(id).ISR) == 3 })
		gate := make(chan error)
		defer close(gate)
		x.nodes[2].store.syncGate, x.nodes[3].store.syncGate = gate, gate
		for range 3 {
			x.mustProduce(1, id, 1)
		}
	})
}

func TestMoveWaitsForCheckpoint(t *testing.T) {
	inRing(t, func(x *ring) {
		_, fs := x.useDisk(3)
		isCopied := false
		fs.Fail(1, syscall.EIO, func(op vfs.Op) bool {
			isCopied = isCopied || op.Kind == vfs.Sync && strings.Contains(op.Path, "t-0")
			return isCopied && op.Kind == vfs.Sync && strings.Contains(op.Path, "wal-checkpoint")
		})
		id := x.startMove()
		x.pass(3 * time.Second)
		if !fs.Fired() || x.isMoved(id) {
			x.t.Errorf("the sync has failed: %v; the partition is %+v", fs.Fired(), x.state(id))
		}
	})
}

// countingLog counts the calls of Sync, which block until release is closed.
type countingLog struct {
	Log
	syncs   *atomic.Int32
	release chan struct{}
}

func (l countingLog) Sync(int64) error {
	l.syncs.Add(1)
	<-l.release
	return nil
}

func TestCopySavesAreLimited(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1)
		log := countingLog{x.logOf(1, id), new(atomic.Int32), make(chan struct{})}
		var wg sync.WaitGroup
		for range 3 * maxCopySaves {
			useReplica(x.t, x.nodes[1].m, id, func(r *replica) {
				wg.Go(func() {
					if err := r.saveCopy(log); err != nil {
						x.t.Error(err)
					}
				})
			})
		}
		synctest.Wait()
		concurrent := log.syncs.Load()
		close(log.release)
		wg.Wait()
		if all := log.syncs.Load(); concurrent != maxCopySaves || all != 3*maxCopySaves {
			x.t.Errorf("%d of %d syncs were concurrent, want %d of %d", concurrent, all, maxCopySaves, 3*maxCopySaves)
		}
	})
}
