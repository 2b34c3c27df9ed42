package replica

import (
	"errors"

	"weir/protocol/record"
)

// The end of the older part can have cut transactions. In a log, they would be open for ever, and
// consumers with read_committed would wait for their end. Their outcome is known, so the new log
// gets the records of those that were committed without a transaction. It does not get those that
// were aborted, which compaction would remove anyway.

// settleTxns copies the records again that follow the beginning of the first cut transaction, if
// there is one.
func (g *merge) settleTxns() error {
	stable := g.copy.LastStable()
	if stable == g.copy.HighWatermark() {
		return nil
	}
	g.cut = map[int64]int64{}
	for _, p := range g.copy.DescribeProducers() {
		if p.TxnFirst >= 0 {
			g.cut[p.ID] = p.TxnFirst
		}
	}
	e := takeEffects()
	defer putEffects(e)
	var err error
	if stable > g.start {
		err = g.copy.TruncateTo(stable, e)
	} else {
		err = g.copy.TruncateFullyAt(g.start, e)
	}
	if err == nil {
		err = g.copyOlder()
	}
	if err == nil && g.copy.LastStable() < g.copy.HighWatermark() {
		err = errors.New("the remote log has a transaction without an end marker")
	}
	return err
}

// settleBatches returns a copy of the batches without cut transactions.
func (g *merge) settleBatches(recs []byte, aborted []record.AbortedTxn) ([]byte, error) {
	settled := make([]byte, 0, len(recs))
	for len(recs) > 0 {
		b, rest, err := record.Next(recs)
		if err != nil {
			return nil, err
		}
		recs = rest
		first, isCut := g.cut[b.ProducerID()]
		isCut = isCut && b.Transactional() && b.BaseOffset() >= first
		if isCut && isAborted(b, aborted) {
			continue
		}
		at := len(settled)
		settled = append(settled, b...)
		if isCut {
			record.Batch(settled[at:]).ClearTransactional()
		}
	}
	return settled, nil
}

// isAborted reports whether a batch belongs to one of the aborted transactions.
func isAborted(b record.Batch, aborted []record.AbortedTxn) bool {
	for _, t := range aborted {
		if t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() &&
			b.BaseOffset() <= t.LastOffset {
			return true
		}
	}
	return false
}
