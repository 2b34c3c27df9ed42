package share

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// ReadRecords calls fn for each record from first to last that is still in the log. The record is
// valid only during the call.
func (m *Manager) ReadRecords(id partition.ID, first, last int64, fn func(r *record.Record)) error {
	skipTo := int64(0)
	for first <= last {
		var res partition.ReadResult
		q := partition.ReadRequest{
			Offset:           first,
			SkipTo:           skipTo,
			MaxBytes:         1 << 20,
			AtLeastOne:       true,
			OnlyLeader:       true,
			LeaderEpoch:      -1,
			LastFetchedEpoch: -1,
			ReplicaID:        -1,
			ReplicaEpoch:     -1,
		}
		m.cfg.Replicas.Read(id, &q, &res)
		if res.OlderTo > 0 {
			if !m.readOlder(id, &q, &res) {
				return protocol.RequestTimedOut
			}
			if q.SkipTo > skipTo {
				skipTo = q.SkipTo
				continue
			}
		}
		if res.Code == protocol.OffsetOutOfRange { // DeleteRecords or retention has removed them
			return nil
		}
		if res.Code != protocol.None {
			return res.Code
		}
		next, err := forEachRecord(&res.Records, first, last, fn)
		res.Records.Release()
		if err != nil || next <= first {
			return err
		}
		first = next
	}
	return nil
}

// forEachRecord calls fn with the records from first to last, and returns the offset after those in
// d.
func forEachRecord(
	d *record.Data, first, last int64, fn func(r *record.Record),
) (next int64, err error) {
	next = first
	var head [record.HeaderSize]byte
	var b record.Batch
	for at := 0; at+record.HeaderSize <= d.Size && next <= last; at += len(b) {
		if err := readAt(d, head[:], at); err != nil {
			return next, err
		}
		size := record.Batch(head[:]).Size()
		if size < record.HeaderSize || at+size > d.Size {
			return next, protocol.CorruptMessage
		}
		b = slices.Grow(b[:0], size)[:size]
		if err := readAt(d, b, at); err != nil {
			return next, err
		}
		if !b.CheckCRC() {
			return next, protocol.CorruptMessage
		}
		err := record.Records(b, func(r *record.Record) bool {
			if r.Offset >= first && r.Offset <= last {
				fn(r)
			}
			return r.Offset < last
		})
		if err != nil {
			return next, err
		}
		next = b.NextOffset()
	}
	return next, nil
}
