package replica

import (
	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// These methods implement observer.Replicas.

// Bounds returns the offsets of a partition that this broker leads. Retention has deleted the records
// below expired since the partition was loaded.
func (m *Manager) Bounds(id partition.ID) (start, stable, expired int64, ok bool) {
	code, _ := m.withReplica(id, func(r *replica) {
		b := r.p.ListBound(partition.ReadCommitted, -1, true)
		start, stable, expired = b.LogStart, b.Limit, min(r.expiredBelow, b.LogStart)
		ok = b.Code == protocol.None && !b.Unsure && !b.Lagging
	})
	return start, stable, expired, ok && code == protocol.None
}

// Peek reads once from the local log of a partition that this broker leads. It calls fn for each batch
// that a consumer would deliver, until fn returns false.
func (m *Manager) Peek(id partition.ID, offset int64, maxBytes int32, i partition.Isolation, fn func(record.Batch) bool) {
	var res partition.ReadResult
	defer res.Records.Release()
	m.read(id, &partition.ReadRequest{
		Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, Isolation: i, OnlyLeader: true,
		LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1, ReplicaEpoch: -1,
	}, &res)
	if res.Code != protocol.None {
		return
	}
	batches, err := copyData(&res.Records)
	for err == nil && len(batches) > 0 {
		var b record.Batch
		if b, batches, err = record.Next(batches); err != nil || b.Control() || b.Count() == 0 {
			continue
		}
		if !isAborted(b, res.Aborted) && !fn(b) {
			return
		}
	}
}

// EachOpenTransaction calls fn with the oldest open transaction of each loaded partition that this
// broker leads.
func (m *Manager) EachOpenTransaction(fn func(id partition.ID, producer, first int64)) {
	m.visitLocked(taskTransactions, func(r *replica, _ *partition.Effects) {
		if r.p == nil {
			return
		}
		leader, _ := r.p.Leader()
		if producer, first, ok := r.p.OldestTxn(); ok && leader == m.cfg.NodeID {
			fn(r.id, producer, first)
		}
	})
}

// expiringRecordsEnd returns the offset after the last record that retention is about to delete, or 0
// if it finds none. Markers and aborted records do not count: many consumers never commit past them.
// Without transactions, it reads one batch.
func (c *claim) expiringRecordsEnd(bounds wal.Retention) int64 {
	log, ok := c.log.(*wal.Log)
	if !ok || c.p == nil {
		return bounds.Upto
	}
	const maxBytes, minRead = 4 << 20, 4 << 10
	end := min(bounds.Upto, log.Expired(bounds))
	for left := maxBytes; left > 0 && end > log.Start(); {
		var data record.Data
		var raw []byte
		err := log.Read(&data, end-1, end, 1, true)
		if err == nil {
			raw, err = copyData(&data)
		}
		data.Release()
		if left -= max(len(raw), minRead); err == nil && len(raw) == 0 { // compaction has left a gap
			end--
			continue
		}
		b, _, invalid := record.Next(raw)
		if err != nil || invalid != nil {
			return 0
		}
		var aborted []record.AbortedTxn
		if b.Transactional() {
			if aborted, err = log.Aborted(nil, b.BaseOffset(), end, len(b)); err != nil {
				return 0
			}
		}
		if !b.Control() && b.Count() > 0 && !isAborted(b, aborted) {
			return end
		}
		end = min(b.BaseOffset(), end-1)
	}
	return 0
}
