package partition

import (
	"cmp"
	"maps"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
)

// A ProducerLimit bounds the producer state of all partitions together. It distinguishes two kinds of
// producers, because the log does not say when the broker appended a batch:
//
//   - A live producer's last batch was appended by this leader, or copied by this follower before it
//     was committed. Producers with an ongoing transaction count as live too.
//   - A replayed producer comes from a snapshot, the log, or a leader that has committed its batch
//     earlier. It has been idle at least since then, but perhaps for days.
//
// Invariants:
//
//  1. A producer with an ongoing transaction is never removed.
//  2. A live producer is removed only after MinProducerIdleMs.
//  3. Only a leader rejects a batch, and only a client's batch of an unknown producer.
//  4. Replayed producers never cause a rejection, or an old log would block new producers for
//     MinProducerIdleMs. They have their own bound, beyond which the earliest in the log are removed.
type ProducerLimit interface {
	// NowMs returns the time of a monotonic clock.
	NowMs() int64
	// Admits reports whether there is capacity for another live producer.
	Admits() bool
	// KeepReplayed is called when the partition has n replayed producers, and returns how many it may keep.
	KeepReplayed(n int) int
}

// MinProducerIdleMs is how long a ProducerLimit keeps a live producer. That is the longest default
// delivery timeout of a client, during which it may repeat a batch.
const MinProducerIdleMs = 5 * 60 * 1000

// Second is a time of ProducerLimit.NowMs in seconds, rounded up.
type Second uint32

// limitState is the part of producers that only a ProducerLimit needs.
type limitState struct {
	limit    ProducerLimit // nil without a limit
	replayed int           // number of producers with isReplayed
	removed  int           // number of producers that were removed since the last snapshot
	// hasRejected is set once the limit has rejected a batch. Noting each such producer in retrying
	// would take memory again, so any unknown producer may then have an earlier batch to retry.
	hasRejected bool
	isLive      bool // the batches that are being appended are not replayed
	isCompacted bool // the log may be compacted; set for checkBatch
	// mayHaveRemoved is set if a producer was removed, or the state is from a snapshot, which does not say.
	mayHaveRemoved bool
	// next is the offset after the batches that were applied, and gapEnd the one after the last that were
	// missing among them. Compaction of batches that are already applied leaves no such gap.
	next, gapEnd int64
	// previous has the producers from before a rebuild that is in progress.
	previous map[int64]*producer
}

// LimitProducers must be called before Load. nil is no limit.
func (h *hardState) LimitProducers(l ProducerLimit) { h.producers.limit = l }

// appendLive is appendBatches for batches that producers have just sent.
func (h *hardState) appendLive(recs []byte, set record.Set, limit int64, e *Effects) error {
	h.producers.isLive = true
	err := h.appendBatches(recs, set, limit, e)
	h.producers.isLive = false
	return err
}

// CountProducers returns the numbers that count toward a ProducerLimit.
func (h *hardState) CountProducers() (live, replayed int) {
	t := &h.producers
	return len(t.byID) - t.replayed + len(t.retrying), t.replayed
}

func (t *producers) now() Second {
	if t.limit == nil {
		return 0
	}
	return Second((t.limit.NowMs() + 999) / 1000)
}

// noteWrite records that a batch of p has been applied, or that p was decoded. It may remove p.
func (t *producers) noteWrite(p *producer) {
	if t.limit == nil {
		return
	}
	if p.isReplayed {
		t.replayed--
	}
	p.idleSince, p.isReplayed = t.now(), !t.isLive && p.txnFirst < 0
	if known := t.previous[p.id]; known != nil {
		p.idleSince, p.isReplayed = known.idleSince, p.isReplayed && known.isReplayed
	}
	if p.isReplayed {
		t.replayed++
		t.trimReplayed()
	}
}

// trimReplayed removes the earliest replayed producers if there are too many, and an eighth more, so
// that it seldom sorts. Those without a batch go first, because they have no duplicate to detect.
func (t *producers) trimReplayed() {
	keep := t.limit.KeepReplayed(t.replayed) + (len(t.byID)-t.replayed)/8 // live ones take time to skip
	if t.replayed <= keep {
		return
	}
	all := make([]*producer, 0, t.replayed)
	for _, p := range t.byID {
		if p.isReplayed {
			all = append(all, p)
		}
	}
	order := func(a, b *producer) int {
		return cmp.Or(cmp.Compare(a.lastOffset(), b.lastOffset()), cmp.Compare(a.id, b.id))
	}
	slices.SortFunc(all, order)
	last := all[len(all)-(keep-keep/8)-1]
	t.remove(func(p *producer) bool { return p.isReplayed && order(p, last) <= 0 })
}

// remove removes the producers without an ongoing transaction for which isExpired is true.
func (t *producers) remove(isExpired func(*producer) bool) {
	before := len(t.byID)
	for id, p := range t.byID {
		if p.txnFirst < 0 && isExpired(p) {
			delete(t.byID, id)
			if p.isReplayed {
				t.replayed--
			}
		}
	}
	if t.limit != nil && len(t.byID) < before {
		t.mayHaveRemoved = true
		t.removed += before - len(t.byID)
		t.byID = shrink(t.byID)
	}
}

// shrink returns a copy of m, because a map keeps the memory of deleted entries.
func shrink[V any](m map[int64]V) map[int64]V {
	small := make(map[int64]V, len(m))
	maps.Copy(small, m)
	return small
}

// IdleProducers counts the producers that a ProducerLimit may expire, by the time of their last write.
type IdleProducers map[Second]int

// CountIdleProducers adds the partition's producers to idle. It needs a ProducerLimit.
func (h *hardState) CountIdleProducers(idle IdleProducers) {
	t := &h.producers
	latest := Second((t.limit.NowMs() - MinProducerIdleMs) / 1000)
	for _, p := range t.byID {
		if p.txnFirst < 0 && p.idleSince <= latest {
			idle[p.idleSince]++
		}
	}
	for _, b := range t.retrying {
		if b.at <= latest {
			idle[b.at]++
		}
	}
}

// Cutoff returns the time for ExpireIdleProducers that removes at least the n longest-idle producers,
// or all of them. ok is false if there are none.
func (idle IdleProducers) Cutoff(n int) (at Second, ok bool) {
	for _, at = range slices.Sorted(maps.Keys(idle)) {
		if n -= idle[at]; n <= 0 {
			break
		}
	}
	return at, len(idle) > 0
}

// ExpireIdleProducers removes the producers that have been idle since a cutoff or longer.
//
// Where the memory limit has rejected a producer, it continues only after a retry for
// NOT_LEADER_OR_FOLLOWER, which keeps its batches in order. A replica that loads or catches up with
// more producers than fit keeps the latest of its log.
//
// Differs from Kafka:
//   - under a memory limit, the longest-idle producers expire before producer.id.expiration.ms if their
//     state needs too much memory, but none with an open transaction or a write in the last five minutes,
//     by the broker's clock. If that is not enough, new producers get the retriable NOT_ENOUGH_REPLICAS.
//     An expired producer counts as new. Kafka has no such bound.
func (h *hardState) ExpireIdleProducers(cutoff Second) {
	t := &h.producers
	t.remove(func(p *producer) bool { return p.idleSince <= cutoff })
	if len(t.retrying) > 0 {
		maps.DeleteFunc(t.retrying, func(_ int64, b rejectedBatch) bool { return b.at <= cutoff })
		t.retrying = shrink(t.retrying)
	}
}

// SaveExpiry saves a snapshot if Load would bring back many expired producers. They would take the
// place of other partitions' recent ones.
func (p *Partition) SaveExpiry() error {
	if p.producers.removed <= len(p.producers.byID)/8 {
		return nil
	}
	p.hasChanged = true
	return p.SaveIntactSnapshot()
}

// errTooManyProducers is for a batch that admit rejects. Clients retry it in order and after a pause, and
// know that nothing was written. Kafka also returns it for a transaction that cannot be verified yet.
const errTooManyProducers = protocol.NotEnoughReplicas

// admit reports whether the limit allows the batch of an unknown producer.
func (t *producers) admit(b record.Batch) bool {
	if t.limit == nil || t.limit.Admits() {
		return true
	}
	t.hasRejected = true
	// A producer that already takes memory is noted, so that its next batch cannot overtake this one.
	id := b.ProducerID()
	lowest, isNoted := t.retrying[id]
	if isNoted && (lowest.epoch != b.ProducerEpoch() || b.BaseSequence() <= lowest.seq) ||
		!isNoted && t.verifying[id] != nil {
		t.expectRetry(b)
	}
	return false
}

// skipTo records that the log has no batch between those that were applied and an offset.
func (t *producers) skipTo(offset int64) {
	if offset > t.next {
		t.next, t.gapEnd = offset, offset
	}
}

// hasAllBatches reports whether it is known that p has written nothing after its last known batch.
func (t *producers) hasAllBatches(p *producer) bool {
	return !p.isUnproven && (t.gapEnd == 0 || p.lastOffset() >= t.gapEnd)
}

// mayBeOutdated reports whether b may follow batches that are missing in the state of p. Compaction keeps
// the last batch only of known producers, so a replay can bring back an expired one with an earlier batch.
//
// Differs from Kafka:
//   - under a memory limit, a producer may skip sequence numbers once, after a retry, if a replica has
//     replayed or copied a log that was compacted after the producer's last batch, or has its state from an
//     earlier version. A producer that a replica knows only from transaction markers may continue with any
//     sequence number, after a restart or once others have expired. Both may have expired early.
func (t *producers) mayBeOutdated(p *producer, b record.Batch) bool {
	return p.isReplayed && !t.hasAllBatches(p) && (b.ProducerEpoch() > p.epoch || b.BaseSequence() > p.lastSeq())
}
