package partition

import (
	"testing"

	"weir/protocol"
	"weir/protocol/record"
)

func TestMarkerOfAnUnchangedProducer(t *testing.T) {
	p := &producer{id: 7, epoch: 1, coordinatorEpoch: -1, txnFirst: 10}
	p.addBatch(seqBatch{lastSeq: 3})
	all := producers{byID: map[int64]*producer{7: p}}
	for seen, want := range map[ProducerState]protocol.Code{
		{Epoch: 1, TxnFirst: 10, LastSequence: 3}: protocol.None,
		{Epoch: 1, TxnFirst: 10, LastSequence: 2}: protocol.InvalidTxnState,
		{Epoch: 1, TxnFirst: 4, LastSequence: 3}:  protocol.InvalidTxnState,
		{Epoch: 0, TxnFirst: 10, LastSequence: 3}: protocol.InvalidTxnState,
	} {
		if got := all.checkCoordinator(record.Marker(record.ControlAbort, 7, 1, 0, 0), IfUnchanged(seen), 0); got != want {
			t.Errorf("after %+v: got %v, want %v", seen, got, want)
		}
	}
}
