package replica

import (
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/protocol"
	"weir/protocol/record"
)

// withOpenTxn is a remote log that ends within a transaction of producer 7, as Kafka's segments can.
type withOpenTxn struct {
	*remotelogtest.Part
	first int64
}

func (p withOpenTxn) EndState() ([]byte, error) {
	return partition.PastStateOf([]partition.PastProducer{{ID: 7, TxnFirst: p.first, LastSequence: -1}}).Encode(), nil
}

// Readers with read_committed stop at a transaction that is open in the remote log, and wait there for its end.
func TestOpenTxnInOlderPart(t *testing.T) {
	part := withOpenTxn{&remotelogtest.Part{}, 20}
	part.Add(olderBatch(0, 0, 10), olderBatch(20, 0, 10), olderBatch(30, 0, 10)) // compaction has left a gap
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	read := func(offset int64) (size int, stable int64) {
		t.Helper()
		q := request(offset)
		q.Isolation = partition.ReadCommitted
		res := b.readAny(t.Context(), id, q)
		defer res.Records.Release()
		if res.Code != protocol.None || res.OlderTo > 0 {
			t.Errorf("a read at %d returns %v, and is to be repeated up to %d", offset, res.Code, res.OlderTo)
		}
		return res.Records.Size, res.LastStable
	}
	batchSize := len(olderBatch(0, 0, 10))
	for offset, want := range map[int64]int{0: batchSize, 10: 0, 20: 0, 30: 0} {
		if size, stable := read(offset); size != want || stable != 20 {
			t.Errorf("a read at %d returns %d bytes and the last stable offset %d, want %d and 20", offset, size, stable, want)
		}
	}
	if n := b.m.Available(id, 20, partition.ReadCommitted, -1, true); n != 0 {
		t.Errorf("%d bytes are available at the last stable offset, so that Fetch and ShareFetch would not wait", n)
	}
	for ms, want := range map[int64]int64{latest: 20, 5: 5, 25: -1} {
		got := b.m.ListOffset(id, ms, partition.ReadCommitted, -1, true)
		if got.InOlder {
			got = b.m.ListOlder(t.Context(), id, ms, partition.ReadCommitted, -1, true)
		}
		if got.Code != protocol.None || got.Offset != want {
			t.Errorf("ListOffsets for %d returns %+v, want offset %d", ms, got, want)
		}
	}

	w := newWaiter()
	b.m.Watch(id, 20, partition.ReadCommitted, w)
	if w.count() > 0 {
		t.Error("a reader was woken while the transaction is open")
	}
	var res partition.AppendResult
	b.m.Append(id, &partition.AppendRequest{
		Version: 12, Acks: 1, Coordinator: true, Records: record.Marker(record.ControlCommit, 7, 0, 0, b.nowMs()),
	}, &res)
	wantCode(t, "the marker", res.Code, protocol.None)
	if size, stable := read(20); size != 2*batchSize || stable != 41 || w.count() == 0 {
		t.Errorf("after the commit, a read returns %d bytes and the last stable offset %d, or no reader was woken", size, stable)
	}
}
