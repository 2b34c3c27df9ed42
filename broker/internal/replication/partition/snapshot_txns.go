package partition

// TxnsOf returns the first offsets of the ongoing transactions in a snapshot by producer id, and
// the offset of its newest abort marker. ok is false if the snapshot is invalid, or if damage was
// skipped to build it.
func TxnsOf(state []byte) (ongoing map[int64]int64, lastAborted int64, ok bool) {
	var past PastState
	if decodeState(state, &past.epochs, &past.producers) != nil || len(past.producers.holes) > 0 {
		return nil, -1, false
	}
	ongoing = map[int64]int64{}
	for p := past.producers.oldest; p != nil; p = p.newer {
		ongoing[p.id] = p.txnFirst
	}
	return ongoing, past.producers.lastAborted, true
}
