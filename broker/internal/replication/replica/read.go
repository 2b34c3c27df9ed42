package replica

import (
	"errors"
	"fmt"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// Read reads whole batches from the log. It never waits for data.
func (m *Manager) Read(id partition.ID, q *partition.ReadRequest, res *partition.ReadResult) {
	t := m.read(id, q, res)
	if t == nil {
		return
	}
	if q.Format != partition.Batches {
		m.convertRecords(id, q, res)
	}
	res.Sent = t.meter.CountRead(q.ReplicaID >= 0, q.FromWait)
	if res.Code != protocol.None {
		t.meter[metrics.FailedFetchRequests].Add(1)
	}
}

// read returns the topic of the partition, or nil if the partition is not here.
func (m *Manager) read(id partition.ID, q *partition.ReadRequest, res *partition.ReadResult) (t *topic) {
	recs, aborted := res.Records, res.Aborted
	recs.Pieces = recs.Pieces[:0]
	recs.Size = 0
	*res = emptyResult(protocol.None, recs)
	var r *replica
	var log Log // r.log can change after the lock is released
	var plan partition.ReadPlan
	var others sharing
	leading := false
	code, hint := m.changeReplica(id, func(found *replica, effects *partition.Effects) {
		r = found
		t = found.topic
		log = found.log
		leading = found.topic.throttledAsLeader.contains(id.Partition)
		nowMs := int64(0) // only a follower's read needs the time
		if q.ReplicaID >= 0 {
			nowMs = m.nowMs()
		}
		r.mu.isUnchanged = q.ReplicaID < 0
		r.p.PlanRead(nowMs, q, &plan, effects)
		res.Subscribed = q.Subscriber != nil && r.p.Subscribe(q, &plan, effects)
		if q.Subscriber != nil && q.ReplicaID < 0 && plan.From < plan.Limit {
			others = r.beginSharing(&plan)
		}
	})
	if code != protocol.None {
		res.Code = code
		if code == protocol.NotLeaderOrFollower {
			res.LeaderID, res.LeaderEpoch = hint.leader, hint.epoch
		}
		return t
	}
	limited := q.ReplicaID >= 0 && m.throttles.leader.hasLimit() && leading
	copyPlan(res, &plan)
	if plan.Code != protocol.None {
		return t
	}
	res.Throttled = limited && !plan.InSync && plan.From < plan.Limit &&
		m.throttles.leader.isExceeded(m.nowMs())
	if res.Throttled {
		return t
	}
	committed := q.Isolation == partition.ReadCommitted && q.ReplicaID < 0
	if committed {
		res.Aborted = emptyAborted(aborted)
	}
	if plan.Diverging.Epoch >= 0 || plan.Preferred >= 0 || q.Offset >= plan.Limit ||
		(q.MaxBytes == 0 && !q.AtLeastOne && !plan.Older) {
		return t
	}
	if q.MaxBytes < 0 {
		refuseRead(protocol.UnknownServerError, res) // Kafka fails here too, without an error code
		return t
	}
	if plan.Older {
		if plan.From < plan.Limit { // otherwise a gap reaches up to the last stable offset, and the reader waits
			res.OlderTo = plan.Limit
		}
		return t
	}
	skipped, err := r.readShared(others, log, &plan, q, res)
	if limited {
		m.throttles.leader.countBytes(m.nowMs(), res.Records.Size)
	}
	switch {
	case err != nil:
	case res.Records.Size == 0 && q.AtLeastOne && q.ReplicaID < 0 && plan.Limit <= log.End():
		err = readEmpty(log, &plan, res) // the log was not truncated in the meantime
	case committed && res.Records.Size > 0:
		err = readAborted(log, &plan, skipped, res)
	}
	if r.hasMoved(err, log, &plan) {
		res.Records.Release()
		return m.read(id, q, res)
	}
	if _, isKnown := errors.AsType[*wal.Damage](err); !isKnown && errors.Is(err, wal.ErrCorrupt) {
		m.Suspect(id, plan.From)
	}
	if err != nil {
		refuseRead(r.logAndConvert("read failed", err, "offset", plan.From), res)
	}
	return t
}

// emptyAborted returns an empty list that is not nil, in the memory of the last list.
func emptyAborted(last []record.AbortedTxn) []record.AbortedTxn {
	if last == nil {
		return []record.AbortedTxn{}
	}
	return last[:0]
}

// copyPlan copies to the result what the partition has decided about the read.
func copyPlan(res *partition.ReadResult, plan *partition.ReadPlan) {
	res.Code = plan.Code
	res.LeaderID = plan.LeaderID
	res.LeaderEpoch = plan.LeaderEpoch
	res.PreferredReplica = plan.Preferred
	res.HighWatermark = plan.HighWatermark
	res.LastStable = plan.LastStable
	res.LogStart = plan.LogStart
	res.CompactedByAll = plan.CompactedByAll
	res.Diverging = plan.Diverging
}

// readBatches reads the planned part of the log. A follower needs every batch. For a consumer, it
// skips the batches that compaction has emptied, and returns their size.
func readBatches(
	log Log, plan *partition.ReadPlan, q *partition.ReadRequest, res *partition.ReadResult,
) (skipped int, err error) {
	maxBytes := int(q.MaxBytes)
	if l, ok := log.(*wal.Log); ok {
		return l.Plan(&res.Records, plan.From, plan.Limit, maxBytes, q.AtLeastOne, q.ReplicaID < 0, q.Memory)
	}
	if q.ReplicaID >= 0 {
		return 0, log.Read(&res.Records, plan.From, plan.Limit, maxBytes, q.AtLeastOne)
	}
	return log.ReadRecords(&res.Records, plan.From, plan.Limit, maxBytes, q.AtLeastOne)
}

// readAborted adds the aborted transactions among the records that were read.
func readAborted(log Log, plan *partition.ReadPlan, skipped int, res *partition.ReadResult) (err error) {
	res.Aborted, err = log.Aborted(res.Aborted, plan.From, plan.Limit, skipped+res.Records.Size)
	if err == nil && plan.From < log.Start() {
		// Retention may have removed the transactions after the records were read.
		err = wal.ErrOffsetOutOfRange
	}
	return err
}

// readEmpty answers a client that has read the last record below limit, although the log continues
// with batches that compaction has emptied. The Java client, and programs that read up to an end
// offset, take their position from the last batch. So they get a batch without records that ends at
// limit. Clients never return to the offsets that it skips, so readEmpty first verifies that they
// have no records.
func readEmpty(log Log, plan *partition.ReadPlan, res *partition.ReadResult) error {
	limit := plan.Limit
	b := record.Builder{BaseOffset: limit - 1, LeaderEpoch: -1}
	recordsEnd := int64(-1) // of the first batch with records
	err := log.Scan(plan.From, func(h record.Batch) bool {
		if h.BaseOffset() >= limit {
			return false
		}
		if h.NextOffset() >= limit {
			b.LeaderEpoch = h.LeaderEpoch()
		}
		if h.Count() != 0 {
			recordsEnd = h.NextOffset()
		}
		return recordsEnd < 0 && h.NextOffset() < limit
	})
	damage, isDamage := errors.AsType[*wal.Damage](err)
	switch {
	case err != nil && (!isDamage || damage.From < limit):
		return err
	case recordsEnd > limit:
		return nil // the limit is within the batch, so the client has to wait
	case recordsEnd >= 0:
		return fmt.Errorf("nothing could be read at offset %d, although the log has records below %d",
			plan.From, recordsEnd)
	}
	batch := b.Bytes()
	res.Records.Pieces = append(res.Records.Pieces[:0], record.Piece{Bytes: batch, N: len(batch)})
	res.Records.Size = len(batch)
	res.EmptyTo = limit
	return nil
}

// hasMoved reports whether a read has failed because the log has moved to another directory, or
// because retention has deleted local records since the plan. The read is then repeated: only a new
// plan can tell whether the offset is in the remote log, in a gap after it, or out of range.
func (r *replica) hasMoved(err error, log Log, plan *partition.ReadPlan) bool {
	return errors.Is(err, wal.ErrClosed) && r.wasRelocated(log) ||
		errors.Is(err, wal.ErrOffsetOutOfRange) && plan.From < log.Start()
}

// wasRelocated reports whether the log has moved to another directory since it was looked up.
func (r *replica) wasRelocated(from Log) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.p != nil && r.log != from
}

func refuseRead(code protocol.Code, res *partition.ReadResult) {
	res.Records.Release()
	*res = emptyResult(code, res.Records)
}

// emptyResult returns the result of a read that has found nothing. recs has no records, but memory
// for the next read.
func emptyResult(code protocol.Code, recs record.Data) partition.ReadResult {
	return partition.ReadResult{
		Code:             code,
		HighWatermark:    -1,
		LastStable:       -1,
		LogStart:         -1,
		PreferredReplica: -1,
		LeaderID:         -1,
		LeaderEpoch:      -1,
		Diverging:        partition.EpochEnd{Epoch: -1, End: -1},
		Records:          recs,
	}
}

// logAndConvert returns the client's error code for an error of the log. It logs unexpected errors,
// except for damage, which the log has reported. Clients retry, so it logs only once a minute.
func (r *replica) logAndConvert(what string, err error, attrs ...any) protocol.Code {
	switch {
	case errors.Is(err, wal.ErrOffsetOutOfRange): // removed by retention or truncation
		return protocol.OffsetOutOfRange
	case errors.Is(err, wal.ErrClosed): // the log was removed in the meantime
		return protocol.NotLeaderOrFollower
	}
	if _, isLogged := errors.AsType[*wal.Damage](err); !isLogged && r.repeats.IsNew(r.m.cfg.Now(), errorLogPause, what) {
		r.logError(what, err, attrs...)
	}
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, protocol.ErrMalformed) {
		return protocol.CorruptMessage
	}
	return protocol.KafkaStorageError
}

// Available estimates the number of bytes from offset to the end of what the isolation level may
// read. It returns -1 if Read would return an error: for example if this broker no longer leads the
// partition and onlyLeader is set, or if the leader epoch has changed. epoch is -1 if unknown.
func (m *Manager) Available(
	id partition.ID, offset int64, i partition.Isolation, epoch int32, onlyLeader bool,
) int64 {
	var log Log
	var limit int64
	var ok bool
	elsewhere := int64(0)
	code, _ := m.withReplica(id, func(r *replica) {
		r.mu.isUnchanged = true
		log = r.log
		limit, ok = r.p.Readable(offset, i, epoch, onlyLeader)
		if local := log.Start(); offset < local && r.older != nil {
			// The size of older records is not known, but each has at least a byte.
			elsewhere = max(0, min(r.older.End(), limit)-offset)
			offset = local
		}
	})
	switch {
	case code != protocol.None, !ok:
		return -1
	case limit <= offset:
		return elsewhere
	}
	return elsewhere + log.Bytes(offset, limit)
}

// Watch wakes w when there are records beyond offset or the partition fails. It wakes w at once if
// that is already so.
func (m *Manager) Watch(id partition.ID, offset int64, i partition.Isolation, w partition.Waiter) {
	ready := false
	code, _ := m.withReplica(id, func(r *replica) {
		r.mu.isUnchanged = true
		ready = r.p.Watch(offset, i, w)
	})
	if ready || code != protocol.None {
		w.Wake()
	}
}

// Unwatch undoes Watch.
func (m *Manager) Unwatch(id partition.ID, w partition.Waiter) {
	r := m.replicas.get(id)
	// A waiter that stays is woken once more, which waiters tolerate.
	if r == nil || !r.lockUnlessHung() {
		return
	}
	if r.p != nil {
		r.p.Unwatch(w)
	}
	r.mu.isUnchanged = true
	r.mu.Unlock()
}

// EpochEnd returns the end offset of a leader epoch, for OffsetForLeaderEpoch.
func (m *Manager) EpochEnd(
	id partition.ID, currentLeaderEpoch, epoch int32,
) (partition.EpochEnd, protocol.Code) {
	end := partition.EpochEnd{Epoch: -1, End: -1}
	refusal := protocol.None
	code, _ := m.withReplica(id, func(r *replica) {
		end, refusal = r.p.EpochEnd(currentLeaderEpoch, epoch)
	})
	return end, firstCode(code, refusal)
}

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	maxTimestamp  = -3
	earliestLocal = -4
	latestTiered  = -5
	pendingUpload = -6 // the earliest offset that is waiting to be uploaded to tiered storage
)

// ListOffset finds an offset by timestamp or by one of Kafka's special timestamps. If the result
// has InOlder, the caller must use ListOlder.
func (m *Manager) ListOffset(
	id partition.ID, ms int64, i partition.Isolation, leaderEpoch int32, onlyLeader bool,
) partition.OffsetResult {
	return m.listOffset(id, ms, i, leaderEpoch, onlyLeader, false)
}

// listOffset does ListOffset. With onlyLog, it does not look for older records.
func (m *Manager) listOffset(
	id partition.ID, ms int64, i partition.Isolation, leaderEpoch int32,
	onlyLeader, onlyLog bool,
) partition.OffsetResult {
	var r *replica
	var log Log
	var b partition.OffsetBound
	tiered := partition.NoRecord
	code, _ := m.withReplica(id, func(found *replica) {
		r = found
		log = found.log
		b = r.p.ListBound(i, leaderEpoch, onlyLeader)
		if ms == latestTiered || ms == pendingUpload {
			tiered = r.listTiered(ms, &b)
		}
	})
	switch {
	case code != protocol.None:
		return partition.NoOffset(code)
	case b.Code != protocol.None:
		return partition.NoOffset(b.Code)
	case ms == latest:
		return b.Latest()
	case ms == earliest && (onlyLog || !b.Unsure):
		return b.Earliest()
	case ms == earliestLocal:
		return b.EarliestLocal()
	case ms == latestTiered, ms == pendingUpload:
		if tiered.Offset < 0 || i == partition.ReadToEnd { // new followers may begin at the end
			return tiered
		}
		return limitOffset(tiered, &b)
	case b.LogStart < b.LocalStart && !onlyLog:
		return partition.OffsetResult{InOlder: true}
	}
	found := partition.NoRecord
	var err error
	switch {
	case ms == maxTimestamp:
		for range 5 { // compaction may remove the record in between
			max, offset := log.MaxTimestamp()
			if offset < 0 {
				break
			}
			if found, err = findInBatch(log, offset, max, b.LogStart); err != nil || found.Offset >= 0 {
				break
			}
		}
	default:
		found, err = findByTimestamp(log, ms, b.LogStart)
	}
	if (errors.Is(err, wal.ErrClosed) || err == nil && found.Offset < 0) && r.wasRelocated(log) {
		return m.listOffset(id, ms, i, leaderEpoch, onlyLeader, onlyLog)
	}
	if err != nil {
		return partition.NoOffset(r.logAndConvert("timestamp lookup failed", err))
	}
	return limitOffset(found, &b)
}

// limitOffset returns an offset that was found if the client may see it.
func limitOffset(found partition.OffsetResult, b *partition.OffsetBound) partition.OffsetResult {
	switch {
	case found.Offset >= 0 && found.Offset < b.Limit:
		return found
	case b.Lagging:
		return partition.NoOffset(protocol.OffsetNotAvailable)
	}
	return partition.NoRecord
}

// findByTimestamp finds the first record at or above offset from whose timestamp is at least ms.
func findByTimestamp(log Log, ms, from int64) (partition.OffsetResult, error) {
	at, ok, err := log.SeekTimestamp(ms, log.End())
	if err != nil || !ok {
		return partition.NoRecord, err
	}
	for at = max(at, from); ; {
		// The only record with a matching timestamp may be below from, even though the batch ends
		// above it. Then continue with the next batch.
		batch, next := int64(-1), int64(-1)
		err := log.Scan(at, func(h record.Batch) bool {
			if h.Count() == 0 || h.MaxTimestamp() < ms || h.LastOffset() < from {
				return true
			}
			batch = h.BaseOffset()
			next = h.NextOffset()
			return false
		})
		if err != nil || batch < 0 {
			return partition.NoRecord, err
		}
		found, err := findInBatch(log, max(batch, at), ms, from)
		if err != nil || found.Offset >= 0 {
			return found, err
		}
		at = next
	}
}

// findInBatch searches the batch that contains offset for the first record at or above offset from
// whose timestamp is at least ms.
func findInBatch(log Log, offset, ms, from int64) (partition.OffsetResult, error) {
	var data record.Data
	defer data.Release()
	if err := log.Read(&data, offset, log.End(), 1, true); err != nil {
		return partition.NoRecord, err
	}
	recs, err := ReadAll(&data, new([]byte))
	if err != nil || len(recs) == 0 {
		return partition.NoRecord, err
	}
	b, _, err := record.Next(recs)
	if err == nil {
		_, err = record.Check(b)
	}
	if err != nil {
		return partition.NoRecord, err
	}
	at, ts, ok, err := record.FindTimestamp(b, ms, from)
	if err != nil || !ok {
		return partition.NoRecord, err
	}
	return partition.OffsetResult{Offset: at, TimestampMs: ts, LeaderEpoch: b.LeaderEpoch()}, nil
}

// ReadAll returns the bytes of d, which must not have been released. Bytes that are in a file are
// read into buf, which grows as needed.
func ReadAll(d *record.Data, buf *[]byte) ([]byte, error) {
	return wal.ReadData(d, buf)
}
