package replica

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// copiedPart is an older part that the broker copies.
type copiedPart struct {
	*remotelogtest.Part
	stays bool
}

func (p *copiedPart) BytesToCopy() int64 {
	if p.stays {
		return 0
	}
	return 1 << 20
}

// EndState returns the producers at the end.
func (p *copiedPart) EndState() ([]byte, error) {
	state := partition.PastStateOf(nil)
	for from := p.Start(); from < p.End(); {
		var b remotelog.Batches
		q := remotelog.Range{From: from, Limit: p.End(), MaxBytes: 1 << 20}
		if err := p.Read(remotelog.Ended, &q, &b); err != nil || b.Records.Size == 0 {
			return state.Encode(), err
		}
		for _, piece := range b.Records.Pieces {
			state.AddBatch(record.Batch(piece.Bytes))
			from = record.Batch(piece.Bytes).NextOffset()
		}
	}
	return state.Encode(), nil
}

// An older part that is to be copied is no longer needed afterwards, whatever the cleanup.policy. A
// transaction that was open at its end is ended by the log.
func TestCopyOlderPart(t *testing.T) {
	part := &copiedPart{Part: olderAccounts().Part, stays: true}
	open := record.Builder{BaseOffset: 40, LeaderEpoch: 3, HasProducer: true, Transactional: true, ProducerID: 901}
	part.Add(keyed(open, 50, "open", "1"))
	disk := vfs.NewFault(vfs.OS, "")
	b, id := newMergeBed(t, t.TempDir(), disk, part)
	defer func() { b.close() }()
	b.set("t", "cleanup.policy", "delete")
	b.set("t", "retention.ms", "-1")
	b.put(id, 0, "a", "2", "d", "")
	marker := &partition.AppendRequest{Version: 12, Acks: 1, Coordinator: true, Records: record.Marker(record.ControlAbort, 901, 0, 1, 60)}
	var res partition.AppendResult
	b.m.Append(id, marker, &res)
	wantCode(t, "append the marker", res.Code, protocol.None)
	want := b.view(id, partition.ReadUncommitted)
	b.m.mergeOlderParts()
	if b.isMerged(id) {
		t.Fatal("copied, although the records are to stay")
	}
	part.stays = false
	disk.SetSpace(&vfs.Space{Total: 1 << 40, Usable: mergeReserve + 1<<20 - 1})
	b.m.mergeOlderParts()
	if b.isMerged(id) {
		t.Fatal("copied, although the disk has no room")
	}
	disk.SetSpace(nil)
	b.m.cleaner.changeDelay(b.m.replicas.get(id), func(d *cleanDelay) { d.mergeAtMs = 0 }) // mergePause is over
	b.m.mergeOlderParts()
	if !b.isMerged(id) || part.Start() != part.End() {
		t.Fatalf("not copied: the older part has the offsets %d to %d", part.Start(), part.End())
	}
	for range 2 {
		wantView(t, "copied", b.view(id, partition.ReadUncommitted), want)
		committed := b.view(id, partition.ReadCommitted)
		if slices.Contains(committed, "40 of epoch 3: open=1") || !slices.Contains(committed, "41 of epoch 6: a=2") {
			t.Errorf("with read_committed, a consumer gets %q", committed)
		}
		b.close()
		b.open()
	}
}

// A consumer's read of the older part was planned before the copy was complete. Its records are
// then in the log, and the consumer must not hear that its offset is out of range.
func TestReadWhileOlderPartIsCopied(t *testing.T) {
	part := &copiedPart{Part: olderAccounts().Part}
	part.Add(keyed(record.Builder{BaseOffset: 44, LeaderEpoch: 3}, 10, "z", "1"))
	b, id := newMergeBed(t, t.TempDir(), nil, part)
	defer b.close()
	b.set("t", "retention.ms", "-1")
	q := request(part.Start())
	var res partition.ReadResult
	b.m.Read(id, &q, &res)
	if res.OlderTo <= 0 {
		t.Fatal("the records are not in the older part")
	}
	b.m.mergeOlderParts()
	if !b.isMerged(id) {
		t.Fatal("the records were not copied")
	}
	b.m.ReadOlder(t.Context(), []partition.OlderRead{{ID: id, Request: &q, Result: &res}}, noLimit)
	wantCode(t, "read the older part after the copy", res.Code, protocol.None)
	b.m.Read(id, &q, &res)
	wantCode(t, "read again", res.Code, protocol.None)
	if res.Records.Size == 0 {
		t.Error("the log does not have the records")
	}
	res.Records.Release()
}

// A partition without new records is copied, too.
func TestCopyWithoutNewRecords(t *testing.T) {
	part := &copiedPart{Part: olderAccounts().Part}
	part.Add(keyed(record.Builder{BaseOffset: 44, LeaderEpoch: 3}, 10, "z", "1"))
	b, id := newMergeBed(t, t.TempDir(), nil, part)
	defer b.close()
	want := b.view(id, partition.ReadUncommitted)
	b.m.mergeOlderParts()
	if !b.isMerged(id) || part.Start() != part.End() {
		t.Fatalf("not copied: the older part has the offsets %d to %d", part.Start(), part.End())
	}
	wantView(t, "copied", b.view(id, partition.ReadUncommitted), want)
}

// A part that ends in a gap is copied even if no record follows, and the log keeps its end offset.
func TestCopyEndsInGap(t *testing.T) {
	part := &copiedPart{Part: olderAccounts().Part}
	b, id := newMergeBed(t, t.TempDir(), nil, part)
	defer func() { b.close() }()
	want := b.view(id, partition.ReadUncommitted)
	b.m.mergeOlderParts()
	if !b.isMerged(id) || part.Start() != part.End() {
		t.Fatalf("not copied: the older part has the offsets %d to %d", part.Start(), part.End())
	}
	b.close()
	b.open()
	wantView(t, "copied", b.view(id, partition.ReadUncommitted), want)
	if res := b.append(id, 1, keyed(record.Builder{LeaderEpoch: -1}, b.nowMs(), "a", "2")); res.BaseOffset != 40 {
		t.Errorf("the next record has offset %d, want 40 (%v)", res.BaseOffset, res.Code)
	}
}

// No partition is copied unless there is space for all of them, and the log says so once.
func TestCopyNeedsSpaceForAll(t *testing.T) {
	disk := vfs.NewFault(vfs.OS, "")
	b, first := newMergeBed(t, t.TempDir(), disk, nil)
	defer func() { b.close() }()
	second := partition.ID{Topic: first.Topic, Partition: 1}
	b.change(&controller.PartitionRecord{TopicID: second.Topic, PartitionID: 1, Replicas: one, ISR: one, Leader: 1,
		LeaderEpoch: 6, Directories: []protocol.UUID{controller.DirUnassigned}})
	b.close()
	parts := map[partition.ID]*copiedPart{first: {Part: olderAccounts().Part}, second: {Part: olderAccounts().Part}}
	var log strings.Builder
	b.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	b.cfg.Older = func(_ string, id partition.ID) remotelog.Part { return parts[id] }
	b.open()
	b.awaitSync(first)
	b.awaitSync(second)
	disk.SetSpace(&vfs.Space{Total: 1 << 40, Usable: mergeReserve + 2<<20 - 1})
	b.m.mergeOlderParts()
	b.m.mergeOlderParts()
	if b.isMerged(first) || b.isMerged(second) || strings.Count(log.String(), "not enough free space") != 1 {
		t.Fatalf("a partition was copied, or there is not one warning: %s", &log)
	}
	disk.SetSpace(&vfs.Space{Total: 1 << 40, Usable: mergeReserve + 2<<20})
	b.m.mergeOlderParts()
	if !b.isMerged(first) || !b.isMerged(second) {
		t.Errorf("not copied: %s", &log)
	}
}

// Retention deletes the oldest records first, also while they are not copied.
func TestRetentionBeforeCopy(t *testing.T) {
	for name, test := range map[string]struct {
		key, value string
		olderAgeMs int64
		expires    bool
	}{
		"size":                 {"retention.bytes", "0", 0, true},
		"size not reached":     {"retention.bytes", "100000", 0, false},
		"time":                 {"retention.ms", "500", 3_600_000, true},
		"older part is recent": {"retention.ms", "500", -3_600_000, false},
	} {
		t.Run(name, func(t *testing.T) {
			part := &copiedPart{Part: olderAccounts().Part, stays: true}
			part.Add(keyed(record.Builder{BaseOffset: 40, LeaderEpoch: 3}, time.Now().UnixMilli()-test.olderAgeMs, "z", "1"))
			b, id := newMergeBed(t, t.TempDir(), nil, part)
			defer b.close()
			b.set("t", "retention.ms", "-1")
			b.set("t", "cleanup.policy", "delete")
			b.put(id, 0, "a", "2") // a second old
			want := b.view(id, partition.ReadUncommitted)
			b.set("t", test.key, test.value)
			b.m.replicas.get(id).deleteOldSegments()
			got := b.view(id, partition.ReadUncommitted)
			if !test.expires {
				wantView(t, "after retention", got, want)
			} else if !slices.Contains(got, "start 42") {
				t.Errorf("after retention, a consumer gets %q", got)
			}
		})
	}
}
