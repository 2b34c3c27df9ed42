package wal

import (
	"testing"

	"weir/protocol/record"
)

// A repair may take a batch out of the middle of its transaction. The earlier batches still need
// the marker: without it, they would share the outcome of the producer's next transaction.
func TestCleanKeepsMarkerAfterBatchOutsideTransaction(t *testing.T) {
	clock := newTestClock()
	l := logOf(t, open(t, t.TempDir(), Options{Now: clock.now}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	add := func(b record.Batch) {
		b.SetBaseOffset(l.End())
		if err := l.Append(b, setOf(b)); err != nil {
			t.Fatal(err)
		}
	}
	for i, key := range []string{"inside", "outside"} {
		b := record.Builder{HasProducer: true, ProducerID: 1, BaseSequence: int32(i), Transactional: key == "inside"}
		b.Add(1, []byte(key), []byte("value"))
		add(b.Bytes())
	}
	const marker = 2
	add(record.Marker(record.ControlCommit, 1, 0, 0, 1))
	for range 2 { // one round would set the marker's delete horizon, and the next would remove it
		appendKV(t, l, record.Uncompressed, kv{l.End(), 1, "tail", "value"})
		clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: l.End()}, DeleteRetentionMs: 1000})
		clock.ms.Add(1000)
	}
	if got := recordsOf(t, l); len(got) <= marker || got[marker].offset != marker {
		t.Errorf("got the records %+v, want the marker at offset %d", got, marker)
	}
}
