package replica

import (
	"slices"
	"testing"

	"weir/broker/partition"
	"weir/broker/remotelog"
	"weir/broker/remotelog/remotelogtest"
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
	r := b.m.replicas.get(id)
	r.mu.Lock()
	r.mergeAtMs = 0 // mergePause is over
	r.mu.Unlock()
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
