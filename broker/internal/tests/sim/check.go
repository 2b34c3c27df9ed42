package sim

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol/record"
)

// checker collects what clients and brokers see, and checks the invariants.
type checker struct {
	w              *World
	suspect        partition.ID // partition whose logs are printed if the run fails
	acked          []placed     // acknowledged records outside of transactions
	attempts       []*attempt
	readers        []*reader
	groups         map[int32]*offset // by client
	leaders        map[leadership]int32
	highWatermarks map[leadership]int64 // last high watermark of a leader in its epoch
	// history has the batches as they were before any replica compacted them.
	history map[partition.ID][]record.Batch
	expired int // tombstones and markers that compaction has removed
	repairs int
	// repairedEnd has the highest offset up to which a replica was repaired.
	repairedEnd map[partition.ID]int64
	// lostEnds has the replicas that have lost the end of their log since their broker was last unfenced,
	// with the offset of the metadata at that time.
	lostEnds map[replicaID]int64
}

type replicaID struct {
	id     partition.ID
	broker int32
}

// offset is the committed offset of a group. Transactions commit their own number as the offset.
type offset struct {
	group string
	got   int64
}

// placed is a record in partition n of the data topic.
type placed struct {
	n int32
	value
}

type leadership struct {
	id    partition.ID
	epoch int32
}

func (c *checker) init(w *World) {
	c.w = w
	c.leaders = map[leadership]int32{}
	c.highWatermarks = map[leadership]int64{}
	c.history = map[partition.ID][]record.Batch{}
	c.repairedEnd = map[partition.ID]int64{}
	c.lostEnds = map[replicaID]int64{}
	c.groups = map[int32]*offset{}
}

// checkLeader checks that only one broker appends as leader in a leader epoch.
func (c *checker) checkLeader(id partition.ID, epoch, broker int32) {
	k := leadership{id, epoch}
	if first, ok := c.leaders[k]; ok && first != broker {
		c.w.fail("brokers %d and %d both appended to %s as leader in epoch %d", first, broker,
			c.w.partitionName(id), epoch)
	}
	c.leaders[k] = broker
}

// checkUnfenced checks that no replica that has lost the end of its log counts as complete when its
// broker returns to service.
func (c *checker) checkUnfenced(img *controller.Image, broker int32) {
	for _, id := range c.w.partitions {
		k := replicaID{id, broker}
		if offset, ok := c.lostEnds[k]; ok && img.Active(broker) && img.Broker(broker).Epoch > offset {
			delete(c.lostEnds, k)
			if p := img.Partition(id.Topic, id.Partition); p.CountsAsComplete(broker) {
				c.w.fail("broker %d has lost the end of %s, but counts as complete: %+v", broker, c.w.partitionName(id), *p)
			}
		}
	}
}

// checkHighWatermark checks that the high watermark of a leader never goes back, and that it agrees
// with the log.
func (c *checker) checkHighWatermark(r *replica) {
	leader, epoch := r.partition.Leader()
	hw := r.partition.HighWatermark()
	if leader == r.b.id {
		k := leadership{r.id, epoch}
		if last, ok := c.highWatermarks[k]; ok && hw < last {
			c.w.fail("%s, epoch %d: the high watermark went back from %d to %d",
				c.w.partitionName(r.id),
				epoch, last, hw)
		}
		c.highWatermarks[k] = hw
	}
	if stable := r.partition.LastStable(); hw > r.log.End() || stable > hw || stable < r.partition.LogStart() {
		c.w.fail("%s on broker %d: last stable offset %d and high watermark %d do not fit log "+
			"%d..%d", c.w.partitionName(r.id), r.b.id, stable, hw, r.log.Start(), r.log.End())
	}
}

// equalBelow checks that all replicas of a partition are equal below their high watermarks. last
// limits how many offsets it compares, counted back from there.
func (c *checker) equalBelow(id partition.ID, last int64) {
	var first *replica
	for _, b := range c.w.brokers {
		r := b.replicas[id]
		if !b.up || r == nil || r.log.Damage() != nil {
			continue
		}
		if first == nil {
			first = r
			continue
		}
		limit := min(first.partition.HighWatermark(), r.partition.HighWatermark())
		start := max(first.log.Start(), r.log.Start(), limit-last, c.compactedEnd(id))
		if c.w.Compaction || !slices.Contains(c.w.partitions[:c.w.Partitions], id) {
			start = max(start, c.repairedEnd[id]) // a repair may omit aborted batches of compacted topics
		}
		if start < limit && !bytes.Equal(first.readBytes(start, limit), r.readBytes(start, limit)) {
			c.w.fail("%s differs on brokers %d and %d below the high watermark %d",
				c.w.partitionName(id),
				first.b.id, b.id, limit)
			c.suspect = id
		}
	}
}

// compareRegularly compares the ends of all replicas every 300 ms.
func (c *checker) compareRegularly() {
	c.w.schedule(300, c.compareRegularly)
	for _, id := range c.w.partitions {
		c.equalBelow(id, 20)
	}
}

// findUnsettled returns "" once the cluster has recovered: all replicas are in sync and equal, and
// no transaction is open. Otherwise it says what is missing.
func (c *checker) findUnsettled() string {
	for _, id := range c.w.partitions {
		p := c.w.quorum.committed.Partition(id.Topic, id.Partition)
		if len(p.ISR) != len(p.Replicas) || p.Leader < 0 || len(p.Adding)+len(p.Removing) > 0 {
			return fmt.Sprintf("%s has not recovered: %+v", c.w.partitionName(id), *p)
		}
		if c.w.hasRot(id) {
			c.suspect = id
			return c.w.partitionName(id) + " has a damaged replica"
		}
		leader := c.w.broker(p.Leader).replicas[id]
		if leader == nil || leader.partition.LastStable() != leader.log.End() {
			return fmt.Sprintf("%s has unreplicated records or an open transaction: %v",
				c.w.partitionName(id), leader)
		}
		for _, b := range p.Replicas {
			r := c.w.broker(b).replicas[id]
			if r == nil || r.log.End() != leader.log.End() ||
				r.partition.HighWatermark() != leader.log.End() {
				return fmt.Sprintf("%s: broker %d has %v, the leader has %v", c.w.partitionName(id),
					b, r,
					leader)
			}
		}
	}
	return ""
}

// String describes r in messages. r may be nil.
func (r *replica) String() string {
	if r == nil {
		return "no replica"
	}
	return fmt.Sprintf("%v stable %d", r.partition, r.partition.LastStable())
}

// checkResult checks the result of the run. Each acknowledged record is there once and in order.
// Each transaction is there as a whole or not at all. Consumers have read the committed records and
// no others.
func (c *checker) checkResult() {
	if c.w.failure != nil {
		return
	}
	for _, id := range c.w.partitions[c.w.Partitions:] {
		c.equalBelow(id, math.MaxInt64)
		c.checkCommittedBatches(id)
	}
	seen := map[placed]bool{}
	records := map[value]int32{} // number of records by client and transaction
	for n := range int32(c.w.Partitions) {
		id := c.w.partitions[n]
		c.equalBelow(id, math.MaxInt64)
		if c.w.Compaction {
			c.checkCompacted(id)
		}
		leader := c.w.broker(c.w.quorum.committed.Partition(id.Topic, id.Partition).Leader)
		all := c.committed(leader.replicas[id].allBatches()).values
		last := map[int32]value{}
		for _, v := range all {
			if x, ok := last[v.client]; ok && (v.txn < x.txn || v.txn == x.txn && v.n <= x.n) {
				c.w.fail("partition %d: record %s is repeated or out of order after %s", n, v, x)
			}
			last[v.client] = v
			seen[placed{n, v}] = true
			records[value{client: v.client, txn: v.txn}]++
		}
		for _, reader := range c.readers {
			if reader.n == n {
				c.checkReader(reader, all)
			}
		}
	}
	for _, v := range c.acked {
		if !seen[v] {
			c.w.fail("partition %d: record %s was acknowledged and is lost", v.n, v.value)
		}
	}
	c.checkTransactions(records)
	if len(c.acked) == 0 {
		c.w.fail("no record was ever acknowledged")
	}
}

// visible is what an application has after it has read committed records.
type visible struct {
	values []value          // of the records without a key, in order
	byKey  map[string]value // the newest value of each key that is not deleted
}

// add adds the records of a data batch.
func (v *visible) add(b record.Batch) error {
	return record.Records(b, func(x *record.Record) bool {
		switch {
		case x.Key == nil:
			v.values = append(v.values, valueOf(x.Value))
		case x.Value == nil:
			delete(v.byKey, string(x.Key))
		case v.byKey == nil:
			v.byKey = map[string]value{string(x.Key): valueOf(x.Value)}
		default:
			v.byKey[string(x.Key)] = valueOf(x.Value)
		}
		return true
	})
}

// committed returns the records of a log without those of aborted transactions.
func (c *checker) committed(batches []record.Batch) (out visible) {
	for _, b := range committedBatches(batches) {
		if err := out.add(b); err != nil {
			c.w.fail("batch at offset %d: %w", b.BaseOffset(), err)
		}
	}
	return out
}

// checkCommittedBatches checks that all replicas of a partition have the same committed batches.
func (c *checker) checkCommittedBatches(id partition.ID) {
	meta := c.w.quorum.committed.Partition(id.Topic, id.Partition)
	want := slices.Concat(committedBatches(c.w.broker(meta.Leader).replicas[id].allBatches())...)
	for _, b := range meta.Replicas {
		if !bytes.Equal(slices.Concat(committedBatches(c.w.broker(b).replicas[id].allBatches())...), want) {
			c.w.fail("%s has other committed records on broker %d than on its leader", c.w.partitionName(id), b)
			c.suspect = id
		}
	}
}

// committedBatches returns the batches with records, without markers and aborted transactions. It
// does not use the log's index of aborted transactions, because the readers that are checked against
// it do.
func committedBatches(batches []record.Batch) (out []record.Batch) {
	open := map[int64][]int{} // by producer id: indexes of the batches of its transaction
	aborted := make([]bool, len(batches))
	for i, b := range batches {
		if b.Control() {
			control, _, ok := record.ReadMarker(b)
			for _, j := range open[b.ProducerID()] {
				aborted[j] = ok && control == record.ControlAbort
			}
			delete(open, b.ProducerID())
		} else if b.Transactional() {
			open[b.ProducerID()] = append(open[b.ProducerID()], i)
		}
	}
	for i, b := range batches {
		if !b.Control() && !aborted[i] && b.Count() > 0 {
			out = append(out, b)
		}
	}
	return out
}

// checkReader checks that a reader has read the committed records from the first one on, and no
// others.
func (c *checker) checkReader(r *reader, all []value) {
	for i, v := range r.got.values {
		if i >= len(all) || all[i] != v {
			c.w.fail("a reader of partition %d got %v, want the committed records %v", r.n, r.got.values,
				all[:min(i+2, len(all))])
			return
		}
	}
}

// checkTransactions checks that each transaction has all of its acknowledged records or none, and
// that its offset is committed with it.
func (c *checker) checkTransactions(records map[value]int32) {
	offsets := map[int32]int64{}
	for _, x := range c.attempts {
		got := records[value{client: x.client, txn: x.txn}]
		switch {
		case got == 0 && x.outcome != "committed":
		case got == 0 && x.n == 0: // no record was acknowledged
		case got != x.n || !x.ending || x.outcome == "aborted":
			c.w.fail("transaction %d of client %d: %d records of %d are committed; commit "+
				"requested: %v, outcome: %q", x.txn, x.client, got, x.n, x.ending, x.outcome)
			return
		}
		if got > 0 && x.offset {
			offsets[x.client] = int64(x.txn)
		}
	}
	for client, o := range c.groups {
		if want, ok := offsets[client]; o.got != want && (ok || o.got != -1) {
			c.w.fail("the group of client %d has committed offset %d, want %d from its last "+
				"committed transaction with an offset", client, o.got, want)
		}
	}
}

// fetchOffsets fetches the offsets that transactions have committed.
func (c *checker) fetchOffsets(t *task) {
	for _, client := range slices.Sorted(maps.Keys(c.groups)) {
		c.groups[client].got = t.committedOffset(c.groups[client].group)
	}
}
