package sim

import (
	"errors"
	"maps"
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// With Options.Compaction, replicas compact the topic that clients write to, each at its own times.
// Unlike wal, the model keeps records without a key, so that the checks of check.go still hold for
// them.

// deleteRetentionMs is far shorter than the time for which a broker stays down.
const deleteRetentionMs = 50

// runCleaner compacts some of the broker's logs, and plans the next round.
func (b *broker) runCleaner() {
	b.schedule(b.w.randomBetween(20, 300), b.runCleaner)
	for _, id := range b.w.partitions[:min(b.w.Partitions, len(b.w.partitions))] {
		if r := b.replicas[id]; r != nil && r.log.Damage() == nil && b.w.chance(600) {
			r.compact()
		}
	}
}

// compact compacts the log up to its last stable offset, by the rules of wal/cleanswap.go.
func (r *replica) compact() {
	w := r.b.w
	r.syncLog()
	batches := r.readBatches(r.log.Start(), r.partition.Decided(), math.MaxInt)
	if len(batches) == 0 || batches[len(batches)-1].NextOffset() <= r.log.Compacted() {
		return
	}
	upto := batches[len(batches)-1].NextOffset()
	w.checker.rememberOriginals(r.id, batches)
	if err := r.partition.SaveSnapshot(); err != nil {
		w.fail("snapshot: %w", err)
	}
	c := cleaning{
		now: w.now, upto: upto, keepFrom: r.partition.CompactedByAll(), epoch: -1,
		newest: map[string]int64{}, hasRecords: map[int64]bool{}, lastOf: map[int64]int64{},
	}
	c.aborted, _ = r.log.Aborted(nil, r.log.Start(), upto, math.MaxInt)
	r.partition.EachProducer(func(id int64, _ int16, last int64) { c.lastOf[id] = last })
	for _, b := range batches {
		if !b.Control() && !c.isAborted(b) {
			_ = record.Records(b, func(x *record.Record) bool { c.newest[string(x.Key)] = x.Offset; return true })
		}
	}
	if err := r.log.Compact(upto, c.rewrite); err != nil || c.err != nil {
		w.fail("compaction: %w", errors.Join(err, c.err))
	}
	w.checker.expired += c.expired
	w.note("broker %d compacts partition %d up to offset %d, and keeps tombstones and markers from %d",
		r.b.id, r.id.Partition, upto, c.keepFrom)
	r.partition.SetCompacted(upto)
}

// cleaning is the state of one compaction.
type cleaning struct {
	now, upto, keepFrom int64
	epoch               int32 // leader epoch of the previous batch
	aborted             []record.AbortedTxn
	newest              map[string]int64 // offset by key
	hasRecords          map[int64]bool   // by producer: its current transaction has a batch
	lastOf              map[int64]int64  // by producer: offset of its last record
	filter              record.Filter
	expired             int // number of removed tombstones and markers
	err                 error
}

func (c *cleaning) isAborted(b record.Batch) bool {
	return b.Transactional() && slices.ContainsFunc(c.aborted, func(t record.AbortedTxn) bool {
		return t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() < t.LastOffset
	})
}

// rewrite returns what remains of the next batch. Each batch has at most one record.
func (c *cleaning) rewrite(b record.Batch) record.Batch {
	id := b.ProducerID()
	horizon, has := b.DeleteHorizonMs()
	mayExpire := has && horizon <= c.now && b.NextOffset() <= c.keepFrom
	last, isKnown := c.lastOf[id]
	rewrite := record.Rewrite{
		Empty:       isKnown && (last == b.LastOffset() || last < 0 && b.Control()),
		Placeholder: b.LeaderEpoch() != c.epoch || b.NextOffset() == c.upto,
		HorizonMs:   c.now + deleteRetentionMs,
		Horizon:     b.Control() && !c.hasRecords[id],
	}
	c.epoch = b.LeaderEpoch()
	if b.Transactional() { // a repair may take a batch out of the middle of its transaction
		c.hasRecords[id] = !b.Control()
	}
	rewrite.Keep = func(x *record.Record) bool {
		switch {
		case !b.Control() && (c.isAborted(b) || x.Key != nil && x.Offset < c.newest[string(x.Key)]):
			return false
		case mayExpire && (rewrite.Horizon || x.Value == nil):
			c.expired++
			return false
		}
		return true
	}
	out, _, err := c.filter.Append(nil, b, &rewrite)
	c.err = errors.Join(c.err, err)
	return out
}

// rememberOriginals adds the batches that no replica has compacted yet to the partition's history.
func (c *checker) rememberOriginals(id partition.ID, batches []record.Batch) {
	from := c.compactedEnd(id)
	for _, b := range batches {
		if b.BaseOffset() >= from {
			c.history[id] = append(c.history[id], b)
		}
	}
}

// compactedEnd returns the highest offset up to which a replica has compacted the partition.
func (c *checker) compactedEnd(id partition.ID) int64 {
	if h := c.history[id]; len(h) > 0 {
		return h[len(h)-1].NextOffset()
	}
	return 0
}

// checkCompacted checks that each replica shows the same committed records as the partition would
// without compaction, both by its markers and by its index of aborted transactions.
func (c *checker) checkCompacted(id partition.ID) {
	meta := c.w.quorum.committed.Partition(id.Topic, id.Partition)
	c.rememberOriginals(id, c.w.broker(meta.Leader).replicas[id].allBatches())
	want := c.committed(c.history[id])
	for _, b := range meta.Replicas {
		r := c.w.broker(b).replicas[id]
		consumer := reader{}
		aborted, _ := r.log.Aborted(nil, r.log.Start(), r.log.End(), math.MaxInt)
		consumer.addRecords(&fetched{batches: r.allBatches(), aborted: aborted})
		for _, got := range []visible{c.committed(r.allBatches()), consumer.got} {
			switch {
			case !slices.Equal(got.values, want.values):
				c.w.fail("partition %d on broker %d has the committed records %v, want %v", id.Partition, b, got.values, want.values)
			case !maps.Equal(got.byKey, want.byKey):
				c.w.fail("partition %d on broker %d has the keys %v, want %v", id.Partition, b, got.byKey, want.byKey)
			case r.partition.LastStable() != r.log.End():
				c.w.fail("partition %d on broker %d holds a transaction open: %v", id.Partition, b, r)
			default:
				continue
			}
			c.suspect = id
			return
		}
	}
}
