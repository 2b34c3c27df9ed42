package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// keptPart is an older part that keeps its records on this broker.
type keptPart struct {
	*remotelogtest.Part
	incomplete atomic.Bool
}

func (p *keptPart) IsComplete() bool { return !p.incomplete.Load() }

// keyed builds a batch with one record for each pair of a key and a value. An empty value is a
// tombstone.
func keyed(b record.Builder, ms int64, pairs ...string) record.Batch {
	for i := 0; i < len(pairs); i += 2 {
		var value []byte
		if pairs[i+1] != "" {
			value = []byte(pairs[i+1])
		}
		b.Add(ms, []byte(pairs[i]), value)
	}
	return b.Bytes()
}

// olderAccounts is an older part with gaps, tombstones, two epochs and an aborted transaction. It
// ends at offset 40.
func olderAccounts() *keptPart {
	p := &keptPart{Part: &remotelogtest.Part{}}
	txn := record.Builder{BaseOffset: 20, LeaderEpoch: 3, HasProducer: true, ProducerID: 900, Transactional: true}
	abort := record.Marker(record.ControlAbort, 900, 0, 0, 30)
	record.Assign(abort, 22, 3)
	p.Add(
		keyed(record.Builder{BaseOffset: 2, LeaderEpoch: 1}, 10, "a", "1", "b", "1", "c", "1", "d", "1"),
		keyed(record.Builder{BaseOffset: 10, LeaderEpoch: 3}, 20, "b", "", "c", "2"),
		keyed(txn, 30, "a", "aborted", "d", "aborted"),
		abort,
		keyed(record.Builder{BaseOffset: 25, LeaderEpoch: 3}, 40, "e", "1"),
	)
	p.AddAborted(record.AbortedTxn{ProducerID: 900, FirstOffset: 20, LastOffset: 22})
	p.SetEnd(40)
	return p
}

// newMergeBed returns a bed on disk with a compacted topic that continues part.
func newMergeBed(t testing.TB, path string, disk vfs.FS, part remotelog.Part) (*bed, partition.ID) {
	b := newBed(t, 1, "log.scrub.interval.ms=0") // the scrub would load the logs
	b.close()
	b.stores, b.cfg.OpenStore = nil, nil
	b.cfg.Dirs[0].Path = filepath.Join(path, "d0")
	b.cfg.FS = disk
	b.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
	b.open()
	id := partition.ID{Topic: protocol.UUID{1}}
	b.change(&controller.TopicRecord{Name: "t", TopicID: id.Topic},
		&controller.PartitionRecord{TopicID: id.Topic, Replicas: one, ISR: one, Leader: 1, LeaderEpoch: 6,
			Directories: []protocol.UUID{controller.DirUnassigned}})
	b.set("t", "cleanup.policy", "compact")
	b.set("t", "segment.bytes", "1048576")
	b.set("t", "flush.messages", "1")
	return b, id
}

// put appends records of an idempotent producer, and waits until they are durable.
func (b *bed) put(id partition.ID, seq int32, pairs ...string) {
	b.t.Helper()
	producer := record.Builder{LeaderEpoch: -1, HasProducer: true, ProducerID: 7, BaseSequence: seq}
	res := b.append(id, 1, keyed(producer, b.nowMs()-1000, pairs...))
	wantCode(b.t, "append", res.Code, protocol.None)
	if res.Ack != nil {
		<-res.Ack.Done()
		wantCode(b.t, "sync", res.Ack.Code(), protocol.None)
	}
}

// awaitSync waits until consumers can read the whole log. After a start, the log is synced first.
func (b *bed) awaitSync(id partition.ID) {
	b.t.Helper()
	var end int64
	code, _ := b.m.withReplica(id, func(r *replica) { end = r.log.End() })
	wantCode(b.t, "load", code, protocol.None)
	w := newWaiter()
	b.m.Watch(id, end-1, partition.ReadUncommitted, w)
	<-w.n
}

// view describes all records that a consumer gets, with offsets, times and epochs, and the leader
// epochs of the partition.
func (b *bed) view(id partition.ID, level partition.Isolation) (lines []string) {
	b.t.Helper()
	b.awaitSync(id)
	for epoch := range int32(7) {
		end, code := b.m.EpochEnd(id, -1, epoch)
		lines = append(lines, fmt.Sprint("epoch ", epoch, " ends at ", end, code))
	}
	from := b.m.ListOffset(id, earliest, level, -1, true).Offset
	lines = append(lines, fmt.Sprint("start ", from))
	for {
		q := request(from)
		q.Isolation = level
		res := b.readAny(b.t.Context(), id, q)
		wantCode(b.t, "read", res.Code, protocol.None)
		recs, err := ReadAll(&res.Records, new([]byte))
		if err != nil {
			b.t.Fatal(err)
		}
		next := from
		for len(recs) > 0 {
			var one record.Batch
			if one, recs, err = record.Next(recs); err != nil {
				b.t.Fatal(err)
			}
			next = one.NextOffset()
			isAborted := slices.ContainsFunc(res.Aborted, func(t record.AbortedTxn) bool {
				return t.ProducerID == one.ProducerID() && t.FirstOffset <= one.BaseOffset()
			})
			if isAborted && !one.Control() {
				continue
			}
			err = record.Records(one, func(r *record.Record) bool {
				lines = append(lines, fmt.Sprintf("%d of epoch %d: %s=%s", r.Offset, one.LeaderEpoch(), r.Key, r.Value))
				return true
			})
			if err != nil {
				b.t.Fatal(err)
			}
		}
		res.Records.Release()
		if next == from {
			return lines
		}
		from = next
	}
}

func (b *bed) isMerged(id partition.ID) bool {
	return b.m.ListOffset(id, earliestLocal, 0, -1, true).Offset < 40
}

func wantView(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: a consumer gets\n%q, want\n%q", what, got, want)
	}
}

// Clients see the same partition before and after a merge, and after a restart.
func TestMerge(t *testing.T) {
	part := olderAccounts()
	b, id := newMergeBed(t, t.TempDir(), nil, part)
	defer func() { b.close() }()
	b.m.mergeOlderParts()
	if b.isMerged(id) {
		t.Fatal("a partition without new records was merged")
	}
	b.put(id, 0, "a", "2", "d", "")
	b.put(id, 2, "f", "1")
	levels := []partition.Isolation{partition.ReadUncommitted, partition.ReadCommitted}
	var want [2][]string
	for i, level := range levels {
		want[i] = b.view(id, level)
	}
	if len(want[0]) != len(want[1])+2 {
		t.Fatalf("the older part has no aborted transaction: %q, %q", want[0], want[1])
	}
	b.m.mergeOlderParts()
	for _, when := range []string{"merged", "after a restart"} {
		if !b.isMerged(id) {
			t.Fatal("the log does not have the older records")
		}
		for i, level := range levels {
			wantView(t, when, b.view(id, level), want[i])
		}
		// The state of the producer is that of the old log.
		again := record.Builder{LeaderEpoch: -1, HasProducer: true, ProducerID: 7, BaseSequence: 2}
		res := b.append(id, 1, keyed(again, 0, "f", "1"))
		if res.Code != protocol.None || res.BaseOffset != 42 {
			t.Errorf("%s, a repeated batch got %+v", when, res)
		}
		b.close()
		b.open()
	}
	b.put(id, 3, "g", "1")
	// Retention deletes records for good.
	b.set("t", "cleanup.policy", "delete")
	if res := b.m.DeleteRecords(id, 11); res.Code != protocol.None || res.LowWatermark != 11 {
		t.Fatalf("delete: %+v", res)
	}
	if got := b.consume(id, 11); !slices.Equal(got, []int64{11, 20, 21, 22, 25, 40, 41, 42, 43}) {
		t.Errorf("after a deletion, a consumer got %v", got)
	}
	b.set("t", "retention.ms", "0")
	b.m.replicas.get(id).deleteOldSegments()
	if start := b.m.ListOffset(id, earliest, 0, -1, true).Offset; start != 44 {
		t.Errorf("after retention, the partition begins at %d", start)
	}
}

// Nothing is merged if the partition may not be compacted, or if something is missing.
func TestMergeWaits(t *testing.T) {
	part := olderAccounts()
	disk := vfs.NewFault(vfs.OS, "")
	b, id := newMergeBed(t, t.TempDir(), disk, part)
	defer b.close()
	b.put(id, 0, "a", "2")
	for _, policy := range []string{"delete", "compact,delete"} {
		b.set("t", "cleanup.policy", policy)
		b.m.mergeOlderParts()
		if b.isMerged(id) {
			t.Errorf("merged with cleanup.policy=%s", policy)
		}
	}
	// A consumer of the older part gets no record below the offset that a client has deleted.
	if res := b.m.DeleteRecords(id, 3); res.Code != protocol.None {
		t.Fatalf("delete: %+v", res)
	}
	b.set("t", "cleanup.policy", "compact")
	part.incomplete.Store(true)
	b.m.mergeOlderParts()
	if b.isMerged(id) {
		t.Error("merged although records are missing")
	}
	part.incomplete.Store(false)
	want := b.view(id, partition.ReadUncommitted)
	disk.SetSpace(&vfs.Space{Total: 1 << 40, Usable: mergeReserve - 1})
	b.m.mergeOlderParts()
	if b.isMerged(id) {
		t.Error("merged although the disk is nearly full")
	}
	wantView(t, "after an attempt on a full disk", b.view(id, partition.ReadUncommitted), want)
	disk.SetSpace(nil)
	b.m.cleaner.changeDelay(b.m.replicas.get(id), func(d *cleanDelay) { d.mergeAtMs = 0 }) // mergePause is over
	b.m.mergeOlderParts()
	if !b.isMerged(id) {
		t.Error("not merged when there is room again")
	}
	wantView(t, "merged", b.view(id, partition.ReadUncommitted), want)
}

// A transaction that the end of the older part has cut must not stay open for ever.
func TestMergeOfCutTransaction(t *testing.T) {
	part := olderAccounts()
	cut := record.Builder{BaseOffset: 40, LeaderEpoch: 3, HasProducer: true, Transactional: true}
	cut.ProducerID = 901
	part.Add(keyed(cut, 50, "committed", "1"))
	cut.ProducerID, cut.BaseOffset = 902, 41
	part.Add(keyed(cut, 50, "aborted", "1"), keyed(record.Builder{BaseOffset: 42, LeaderEpoch: 3}, 60, "g", "1"))
	part.AddAborted(record.AbortedTxn{ProducerID: 902, FirstOffset: 41, LastOffset: 42})
	b, id := newMergeBed(t, t.TempDir(), nil, part)
	defer func() { b.close() }()
	b.put(id, 0, "a", "2")
	want := b.view(id, partition.ReadCommitted)
	b.m.mergeOlderParts()
	if !b.isMerged(id) {
		t.Fatal("not merged")
	}
	wantView(t, "merged", b.view(id, partition.ReadCommitted), want)
	b.close()
	b.open()
	wantView(t, "after a restart", b.view(id, partition.ReadCommitted), want)
	if stable := b.m.ListOffset(id, latest, partition.ReadCommitted, -1, true).Offset; stable != 44 {
		t.Errorf("the last stable offset is %d", stable)
	}
	if got := strings.Join(want, " "); !strings.Contains(got, "committed=1") || strings.Contains(got, "aborted=1") {
		t.Errorf("a consumer gets %q", got)
	}
}

// Compaction keeps the last value of each key of both parts, and does not bring back deleted keys.
func TestMergedLogIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, id := newMergeBed(t, t.TempDir(), nil, olderAccounts())
		defer b.close()
		b.set("t", "delete.retention.ms", "0")
		b.set("t", "min.cleanable.dirty.ratio", "0")
		b.put(id, 0, "a", "2", "d", "")
		large := string(make([]byte, 600_000))
		for seq := range int32(4) {
			b.put(id, 2+seq, "filler", large)
		}
		time.Sleep(61 * time.Second) // four times log.cleaner.backoff.ms
		synctest.Wait()
		values := map[string]string{}
		for _, line := range b.view(id, partition.ReadCommitted) {
			var offset, epoch int
			var pair string
			if n, _ := fmt.Sscanf(line, "%d of epoch %d: %s", &offset, &epoch, &pair); n == 3 && pair[1] == '=' && len(pair) > 2 {
				values[pair] = fmt.Sprint(offset)
			}
		}
		want := map[string]string{"a=2": "40", "c=2": "11", "e=1": "25"}
		if !maps.Equal(values, want) {
			t.Errorf("after compaction, the records and their offsets are %v, want %v", values, want)
		}
	})
}

// The machine crashes at each step of a merge. The next start finds all records.
func TestMergeSurvivesCrash(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs this test, which crashes at every step")
	}
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 2))
	changes := vfs.Only(vfs.Create, vfs.Write, vfs.Sync, vfs.Truncate, vfs.Rename, vfs.Remove, vfs.SyncDir)
	merged := 0
	for n := 1; ; n++ {
		root := t.TempDir()
		disk := vfs.NewFault(vfs.OS, t.TempDir())
		b, id := newMergeBed(t, root, disk, olderAccounts())
		b.put(id, 0, "a", "2", "d", "")
		want := b.view(id, partition.ReadUncommitted)
		disk.Crash(n, changes)
		b.m.mergeOlderParts()
		isLast := !disk.Fired()
		if isLast {
			disk.Crash(1, vfs.Any)
		}
		_ = b.m.Close()
		image := t.TempDir()
		if err := disk.CrashImage(root, image, rnd); err != nil {
			t.Fatal(err)
		}
		b.cfg.FS = nil
		b.cfg.Dirs[0].Path = filepath.Join(image, "d0")
		b.open()
		wantView(t, fmt.Sprint("after a crash at step ", n), b.view(id, partition.ReadUncommitted), want)
		if b.isMerged(id) {
			merged++
		}
		b.m.mergeOlderParts()
		if !b.isMerged(id) {
			t.Fatalf("after a crash at step %d, the partition is not merged", n)
		}
		b.put(id, 2, "f", "1")
		if names := logDirs(t, image); len(names) != 1 {
			t.Errorf("the directory has the logs %q", names)
		}
		b.close()
		if isLast {
			t.Logf("%d steps, %d of them after the new log was complete", n-1, merged)
			return
		}
	}
}

// A reset returns to the older part.
func TestResetAfterMerge(t *testing.T) {
	b, id := newMergeBed(t, t.TempDir(), nil, olderAccounts())
	defer b.close()
	want := b.view(id, partition.ReadUncommitted)
	b.put(id, 0, "a", "2")
	b.m.mergeOlderParts()
	if !b.isMerged(id) {
		t.Fatal("not merged")
	}
	b.m.emptyPartition(id)
	b.m.replicas.get(id).deleteOldSegments()
	wantView(t, "after a reset", b.view(id, partition.ReadUncommitted), want)
}

// The disk is full when the new log is complete, but does not have its name yet. The partition goes
// on with the new log when there is room again.
func TestMergeOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(vfs.OS, "")
		b, id := newMergeBed(t, t.TempDir(), disk, olderAccounts())
		defer func() { b.close() }()
		b.set("t", "min.compaction.lag.ms", "1000000000")
		b.put(id, 0, "a", "2")
		want := b.view(id, partition.ReadUncommitted)
		disk.Fail(1, syscall.ENOSPC, func(op vfs.Op) bool {
			return op.Kind == vfs.Rename && strings.HasSuffix(op.Path, mergedSuffix)
		})
		b.m.mergeOlderParts()
		if !disk.Fired() {
			t.Fatal("the log was not renamed")
		}
		wantCode(t, "a read while the disk is full", b.read(id, 40).Code, protocol.KafkaStorageError)
		time.Sleep(time.Minute) // in the virtual time of synctest
		synctest.Wait()
		wantView(t, "when there is room again", b.view(id, partition.ReadUncommitted), want)
		if !b.isMerged(id) {
			t.Error("the new log is not used")
		}
		b.put(id, 1, "a", "3")
		want = b.view(id, partition.ReadUncommitted)
		b.close()
		b.open()
		wantView(t, "after a restart", b.view(id, partition.ReadUncommitted), want)
	})
}
