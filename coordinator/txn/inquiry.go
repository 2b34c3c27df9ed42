package txn

import (
	"fmt"

	"weir/coordinator"
)

// Open is a transaction that a recovery of the cluster has left open in a partition. Brokers send it to each other as JSON.
type Open struct {
	Topic      string
	Partition  int32
	ProducerID int64
	Epoch      int16
	// AfterMs is when the partition got the marker of the producer's previous transaction, or -1 if that is unknown.
	AfterMs int64
}

// Fate is what a coordinator knows about an Open. The values are sent between brokers, and higher ones say more.
type Fate int8

// The fates of a transaction.
const (
	Untracked Fate = iota // the coordinator will never end it
	Tracked               // the coordinator's next marker belongs to it
	Aborted
	Committed
)

// Verdict is the result of an Inquiry for one transaction.
type Verdict struct {
	Fate            Fate
	TransactionalID string // "" if the coordinator does not know the producer
}

// Inquiry is a coordinator.Replayer that finds the fates of transactions in a partition of __transaction_state. A
// Machine cannot: it forgets an outcome when the producer restarts or begins its next transaction.
type Inquiry struct {
	Verdicts []Verdict // in the order of the transactions
	Last     int64     // the offset of the last record that they depend on, or -1
	Err      error     // the verdicts are incomplete

	open       []Open
	byProducer map[int64][]int
	// anchored is set once the log is known to have all of the producer's records since Open.AfterMs. Compaction keeps
	// only the last of the earlier ones.
	anchored []bool
	scratch  []partition
}

// NewInquiry returns an inquiry that has seen no record.
func NewInquiry(open []Open) *Inquiry {
	q := &Inquiry{
		Verdicts: make([]Verdict, len(open)), Last: -1, open: open, byProducer: map[int64][]int{}, anchored: make([]bool, len(open)),
	}
	for i, o := range open {
		q.byProducer[o.ProducerID] = append(q.byProducer[o.ProducerID], i)
	}
	return q
}

// Record implements coordinator.Replayer.
func (q *Inquiry) Record(at coordinator.Position, r coordinator.Record) {
	id, err := decodeKey(r.Key)
	if err != nil || r.Value == nil {
		return // it has no transaction
	}
	v, err := decodeValue(r.Value, q.scratch[:0], func(topic []byte) string { return string(topic) })
	if err != nil {
		q.Skipped(at.Offset, err)
		return
	}
	q.scratch = v.partitions
	for _, i := range q.byProducer[v.producerID] {
		if o := &q.open[i]; q.Verdicts[i].Fate <= Tracked {
			q.Verdicts[i], q.Last = Verdict{v.fateOf(o, q.anchored[i]), string(id)}, at.Offset
			q.anchored[i] = q.anchored[i] || o.AfterMs >= 0 && v.startedAt <= o.AfterMs
		}
	}
}

// fateOf returns what a record says about a transaction that no earlier record has decided.
//
// Version 2 ends each transaction with the next epoch. With version 1, an epoch has many transactions, and the open one is
// the first that has added the partition since the previous marker.
func (v *value) fateOf(o *Open, anchored bool) Fate {
	outcome := Aborted
	if v.state == prepareCommit || v.state == completeCommit {
		outcome = Committed
	}
	bumped := int(v.epoch) == int(o.Epoch)+1
	switch {
	case bumped && v.clientVersion >= 2 && v.state != empty && v.state != ongoing:
		return outcome
	case !v.hasPartition(partition{o.Topic, o.Partition}):
		return Untracked
	case v.state == ongoing && v.epoch == o.Epoch, v.state == prepareAbort && bumped:
		return Tracked
	case !v.state.isPreparing() || v.epoch != o.Epoch || v.clientVersion >= 2:
		return Untracked
	case anchored && v.startedAt >= o.AfterMs && v.updatedAt > o.AfterMs:
		return outcome
	case o.AfterMs >= 0 && v.startedAt < o.AfterMs: // the partition has its marker
		return Untracked
	}
	return Tracked
}

// Marker implements coordinator.Replayer. The topic contains no transactions.
func (q *Inquiry) Marker(coordinator.Position, bool) {}

// Skipped implements coordinator.Replayer.
func (q *Inquiry) Skipped(offset int64, err error) {
	q.Err = fmt.Errorf("cannot decode offset %d: %w", offset, err)
}
