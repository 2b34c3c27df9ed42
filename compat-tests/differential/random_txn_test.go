package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitMarkers waits for the markers of a transaction that has ended.
func (e *episode) awaitMarkers(p *producerState) {
	if p.name != nil {
		await(e, 0, fields{"TransactionalIDs": []any{p.name}}, func(r *kmsg.DescribeTransactionsResponse) bool {
			return !strings.HasPrefix(r.TransactionStates[0].State, "Prepare")
		})
	}
}

func (e *episode) inTxn(p *producerState, m fields) fields {
	m["TransactionalID"], m["ProducerID"], m["ProducerEpoch"] = p.name, p.id, e.epochOf(p)
	return m
}

func (e *episode) transact() {
	p := &e.transactional[e.IntN(2)]
	version := func(key kmsg.Key, lowest, firstOfV2 int16) int16 {
		if p.isV2 {
			return e.version(key, firstOfV2, newest)
		}
		return e.version(key, lowest, firstOfV2-1)
	}
	switch n := e.IntN(20); {
	case p.id < 0 || n < 2:
		e.initProducer(p)
	case n < 11:
		e.write(p, version(kmsg.Produce, 3, 12))
	case n < 15:
		m := e.inTxn(p, e.commitRequest())
		if !p.isV2 && !e.oneIn(10) {
			e.send(kmsg.AddOffsetsToTxn, e.inTxn(p, fields{"Group": m["Group"]}))
		}
		e.sendAs(kmsg.TxnOffsetCommit, version(kmsg.TxnOffsetCommit, 0, 5), m)
	default:
		m := e.inTxn(p, fields{"Commit": e.oneIn(2)})
		for range pick(e, 1, 1, 1, 2) {
			if r := e.sendAs(kmsg.EndTxn, version(kmsg.EndTxn, 0, 5), m).(*kmsg.EndTxnResponse); r.ErrorCode == 0 && p.isV2 && r.ProducerEpoch != p.epoch {
				p.id, p.epoch = r.ProducerID, r.ProducerEpoch
				clear(p.sequences)
			}
			e.awaitMarkers(p)
		}
	}
}

func (e *episode) describeTxns() {
	e.send(kmsg.DescribeTransactions, fields{"TransactionalIDs": []any{e.transactional[0].name, mostly[any](e, e.transactional[1].name, "", "none")}})
	e.send(kmsg.ListTransactions, fields{"StateFilters": pick(e, nil, []string{"Ongoing"}, []string{"Empty", "CompleteAbort", "ongoing"}),
		"ProducerIDFilters": pick(e, nil, []int64{e.transactional[0].id}), "DurationFilterMillis": pick(e, -1, -1, 3600000),
		"TransactionalIDPattern": pick[any](e, nil, "", ".*x0", "x0", "(")})
}
