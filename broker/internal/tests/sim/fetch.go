package sim

import (
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// fetchNext plans the next fetch of a follower. It replaces any earlier fetch.
func (r *replica) fetchNext(ms int64) {
	r.b.w.seq++
	mine := r.b.w.seq
	r.fetchID = mine
	r.b.schedule(ms, func() {
		if r.fetchID == mine {
			r.sendFetch()
		}
	})
}

// A follower pauses for retryMs milliseconds after an error. It waits for an answer for
// fetchTimeoutMs milliseconds.
const retryMs, fetchTimeoutMs = 20, 350

// sendFetch sends a fetch to the leader. It syncs the log first if the partition demands that.
func (r *replica) sendFetch() {
	b := r.b
	leader, epoch := r.partition.Leader()
	if leader < 0 || leader == b.id {
		r.fetchID = 0
		return
	}
	if b.epoch < 0 {
		r.fetchNext(retryMs)
		return
	}
	mine := r.fetchID
	var e partition.Effects
	offset, last := r.partition.FetchFrom(&e)
	if e.SyncUpTo > 0 || e.SaveCopy {
		b.afterSync(func() {
			if r.fetchID == mine {
				r.syncLog()
				if e.SaveCopy {
					r.checkpoint()
					r.partition.CopySaved()
				}
				r.sendFetch()
			}
		})
		return
	}
	q := partition.ReadRequest{
		Offset:           offset,
		LastFetchedEpoch: last,
		LeaderEpoch:      epoch,
		ReplicaID:        b.id,
		ReplicaEpoch:     b.epoch,
		ReplicaLogStart:  r.log.Start(),
		ReplicaCompacted: r.partition.Compacted(),
		Isolation:        partition.ReadToEnd,
		OnlyLeader:       true,
	}
	life := b.incarnation
	b.w.sendMessage(b.id, leader, func() {
		b.w.broker(leader).serveFetch(r.id, q, func(answer *fetchAnswer) {
			b.w.sendMessage(leader, b.id, func() {
				if b.up && b.incarnation == life && r.fetchID == mine {
					r.handleAnswer(&q, answer)
				}
			})
		})
	})
	b.schedule(fetchTimeoutMs, func() {
		if r.fetchID == mine {
			r.fetchNext(0)
		}
	})
}

// fetchAnswer is the leader's response to a fetch.
type fetchAnswer struct {
	partition.ReadPlan
	records      []byte
	end, logHead int64 // with OFFSET_OUT_OF_RANGE: end and start offset of the leader's log
}

// waitingFetch is a fetch that waits for new records at the leader.
type waitingFetch struct {
	r     *replica
	q     partition.ReadRequest
	reply func(*fetchAnswer)
	done  bool
}

// Wake implements partition.Waiter. The partition calls it in the middle of a step, so the fetch
// continues in an event of its own.
func (w *waitingFetch) Wake() { w.r.b.schedule(0, w.finish) }

func (w *waitingFetch) finish() {
	if w.done {
		return
	}
	w.done = true
	w.r.partition.Unwatch(w)
	w.q.FromWait = true
	w.reply(w.r.readLog(&w.q))
}

// serveFetch handles a fetch as the leader. If there is nothing to return, it waits up to 200 ms
// for new records.
func (b *broker) serveFetch(id partition.ID, q partition.ReadRequest, reply func(*fetchAnswer)) {
	r := b.replicas[id]
	if !b.up || b.coordinators == nil || r == nil || b.disk.hung {
		reply(&fetchAnswer{ReadPlan: partition.ReadPlan{Code: protocol.NetworkException}})
		return
	}
	a := r.readLog(&q)
	if a.Code != protocol.None || len(a.records) > 0 || a.Diverging.Epoch >= 0 {
		reply(a)
		return
	}
	w := &waitingFetch{r: r, q: q, reply: reply}
	if r.partition.Watch(q.Offset, q.Isolation, w) {
		w.Wake()
	}
	b.schedule(200, w.finish)
}

// readLog reads the log once, without waiting.
func (r *replica) readLog(request *partition.ReadRequest) *fetchAnswer {
	a := &fetchAnswer{}
	var e partition.Effects
	r.partition.PlanRead(r.b.w.now, request, &a.ReadPlan, &e)
	if a.Code == protocol.OffsetOutOfRange {
		a.end = r.log.End()
		a.logHead = r.log.Start()
	}
	if a.Code == protocol.None && a.Diverging.Epoch < 0 && a.From < a.Limit {
		a.records = slices.Concat(r.readBatches(a.From, a.Limit, int(r.b.w.randomBetween(1, 2000)))...)
		if len(a.records) == 0 && r.log.Damage() != nil {
			a.Code = protocol.CorruptMessage
		}
	}
	r.carryOut(&e)
	return a
}

// readBatches reads whole batches from the log, up to most bytes but at least one batch. It
// stops at damage.
func (r *replica) readBatches(from, limit int64, most int) []record.Batch {
	var d record.Data
	if err := r.log.Read(&d, from, limit, most, true); err != nil && r.log.Damage() == nil {
		r.b.w.fail("broker %d reads %d..%d: %w", r.b.id, from, limit, err)
	}
	out := make([]record.Batch, len(d.Pieces))
	for i, piece := range d.Pieces {
		out[i] = piece.Bytes
	}
	return out
}

func (r *replica) allBatches() []record.Batch {
	return r.readBatches(r.log.Start(), r.log.End(), math.MaxInt)
}

// readBytes returns all batches between two offsets as one slice.
func (r *replica) readBytes(from, limit int64) []byte {
	return slices.Concat(r.readBatches(from, limit, math.MaxInt)...)
}

// handleAnswer handles the leader's answer to a fetch.
func (r *replica) handleAnswer(q *partition.ReadRequest, a *fetchAnswer) {
	b := r.b
	b.w.seq++
	r.fetchID = b.w.seq // ends this fetch, and with it its timeout
	var effects partition.Effects
	var err error
	wait := int64(0)
	_, epoch := r.partition.Leader()
	switch {
	case a.Code == protocol.OffsetOutOfRange && epoch == q.LeaderEpoch:
		if a.end < r.log.End() {
			err = r.partition.TruncateToLeader(a.end, &effects)
		} else if a.logHead > r.log.End() {
			err = r.partition.TruncateFullyAt(a.logHead, &effects)
		}
		wait = retryMs
	case a.Code == protocol.FencedLeaderEpoch && epoch == q.LeaderEpoch:
		r.fetchID = 0 // wait for newer metadata
		return
	case a.Code != protocol.None, b.disk.hung, b.disk.full && len(a.records) > 0:
		wait = retryMs
	case a.Diverging.Epoch >= 0 && r.integrity.MustPostpone(a.Diverging, r.standing(), r.damage()):
		wait, r.isBlocked = retryMs, true
	case a.Diverging.Epoch >= 0:
		if epoch == q.LeaderEpoch {
			before := r.log.End()
			err = r.partition.Diverged(a.Diverging, &effects)
			r.b.w.note("broker %d truncates partition %d from offset %d to %d", r.b.id,
				r.id.Partition, before, r.log.End())
		}
	default:
		set, bad := record.Check(a.records)
		if bad != nil {
			r.b.w.fail("broker %d fetched invalid records: %w", r.b.id, bad)
			return
		}
		_, err = r.partition.AppendAsFollower(&partition.Fetched{
			Records:        a.records,
			Offset:         q.Offset,
			LeaderEpoch:    q.LeaderEpoch,
			HighWatermark:  a.HighWatermark,
			LastStable:     a.LastStable,
			LogStart:       a.LogStart,
			CompactedByAll: a.CompactedByAll,
		}, set, &effects)
		if clean := r.partition.CleanBelow(); clean > max(r.partition.Compacted(), b.cleanBelow[r.id]) {
			b.cleanBelow[r.id], b.compactedByAll[r.id] = clean, r.partition.CompactedByAll()
		}
		if r.log.End() < q.Offset {
			b.w.note("broker %d missed a tombstone or a marker, and fetches partition %d again from offset %d", b.id,
				r.id.Partition, r.log.End())
		}
	}
	if err != nil {
		r.b.w.fail("broker %d cannot apply what it fetched: %w", r.b.id, err)
		return
	}
	r.carryOut(&effects)
	r.fetchNext(wait)
}
