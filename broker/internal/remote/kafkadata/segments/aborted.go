package segments

import (
	"encoding/binary"
	"slices"
	"sort"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// abortedEntry is the size of an entry in a .txnindex file: version int16 = 0, producer id, first
// offset, offset of the marker, and last stable offset, all int64.
const abortedEntry = 34

// abortedIndex has all aborted transactions of a partition.
type abortedIndex struct {
	txns []record.AbortedTxn // in the order of their markers
	// lowest has the lowest first offset of each transaction and those after it.
	lowest []int64
}

// find returns the transactions with an offset in [from, limit).
func (x *abortedIndex) find(from, limit int64) []record.AbortedTxn {
	var found []record.AbortedTxn
	i := sort.Search(len(x.txns), func(i int) bool { return x.txns[i].LastOffset >= from })
	for ; i < len(x.txns) && x.lowest[i] < limit; i++ {
		if x.txns[i].FirstOffset < limit {
			found = append(found, x.txns[i])
		}
	}
	return found
}

func (p *Part) findAborted(from, limit int64) ([]record.AbortedTxn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.aborted == nil {
		txns, err := p.loadAborted()
		if err != nil {
			return nil, err
		}
		x := &abortedIndex{txns: txns, lowest: make([]int64, len(txns))}
		lowest := int64(1<<63 - 1)
		for i, t := range slices.Backward(txns) {
			lowest = min(lowest, t.FirstOffset)
			x.lowest[i] = lowest
		}
		p.aborted = x
	}
	return p.aborted.find(from, limit), nil
}

// IndexedTo returns the offset below which Kafka's index files have all markers of aborted
// transactions. Kafka writes a marker before its entry, so a kill can leave the entry out.
func (p *Part) IndexedTo() int64 {
	for _, s := range p.segments {
		if len(s.aborted) > 0 {
			return s.base
		}
	}
	return p.end
}

// loadAborted returns all aborted transactions. They are in Kafka's index files, and otherwise in
// the markers of the log.
func (p *Part) loadAborted() ([]record.AbortedTxn, error) {
	var all []record.AbortedTxn
	for _, s := range p.segments {
		switch {
		case s.isChecked:
			all = append(all, s.aborted...)
		case p.replays && p.indexed < p.end && s.base >= p.indexed:
			rest, err := p.scanAbortedFrom(s.base)
			return append(all, rest...), err
		case !s.hasIndex: // index files were lost, perhaps also that of aborted transactions
			return p.scanAborted()
		case s.hasAborted:
			data, err := p.readFile(s.name(abortedSuffix))
			if err != nil {
				return nil, err
			}
			found, ok := parseAborted(data)
			if n := len(all); !ok || n > 0 && len(found) > 0 && found[0].LastOffset <= all[n-1].LastOffset {
				return p.scanAborted()
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

func parseAborted(data []byte) (all []record.AbortedTxn, ok bool) {
	for ; len(data) >= abortedEntry; data = data[abortedEntry:] {
		t := record.AbortedTxn{
			ProducerID:  int64(binary.BigEndian.Uint64(data[2:])),
			FirstOffset: int64(binary.BigEndian.Uint64(data[10:])),
			LastOffset:  int64(binary.BigEndian.Uint64(data[18:])),
		}
		if n := len(all); binary.BigEndian.Uint16(data) != 0 || t.FirstOffset > t.LastOffset ||
			n > 0 && t.LastOffset <= all[n-1].LastOffset {
			return nil, false
		}
		all = append(all, t)
	}
	return all, len(data) == 0
}

// scanAborted finds the aborted transactions in the markers of the log.
func (p *Part) scanAborted() ([]record.AbortedTxn, error) {
	return p.findMarkers(partition.PastStateOf(nil), 0)
}

// scanAbortedFrom is like scanAborted, for the markers from the beginning of a segment on.
func (p *Part) scanAbortedFrom(base int64) ([]record.AbortedTxn, error) {
	state, err := p.stateBefore(base)
	if err != nil {
		return nil, err
	}
	return p.findMarkers(state, base)
}

// findMarkers returns the transactions that were aborted from an offset on. state is that before
// the offset.
func (p *Part) findMarkers(state *partition.PastState, from int64) (all []record.AbortedTxn, err error) {
	err = p.eachBatch(from, func(b record.Batch) bool {
		if b.BaseOffset() >= p.end {
			return false
		}
		if txn, isAborted := state.AddBatch(b); isAborted {
			all = append(all, txn)
		}
		return true
	})
	return all, err
}
