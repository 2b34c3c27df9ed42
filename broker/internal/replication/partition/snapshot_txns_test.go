package partition

import "testing"

func TestTxnsOf(t *testing.T) {
	past := PastStateOf([]PastProducer{
		{ID: 1, TxnFirst: 7, LastSequence: -1}, {ID: 2, TxnFirst: -1, LastSequence: -1},
	})
	if ongoing, _, ok := TxnsOf(past.Encode()); !ok || len(ongoing) != 1 || ongoing[1] != 7 {
		t.Errorf("got %v, %v, want producer 1 at offset 7", ongoing, ok)
	}
	past.producers.skipDamage(Range{8, 9})
	if _, _, ok := TxnsOf(past.Encode()); ok {
		t.Error("a snapshot that skipped damage counts as complete")
	}
}
