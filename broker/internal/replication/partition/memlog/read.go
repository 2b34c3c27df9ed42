package memlog

import (
	"errors"

	"weir/protocol/record"
)

// Read reads whole batches into dst, from the one that contains from up to limit. It reads at most
// maxBytes, except that the first batch may be larger if atLeastOne is set. The memory that dst
// refers to never changes. A read ends before damage, and fails if there is no batch before it.
func (l *Log) Read(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) error {
	dst.Pieces = dst.Pieces[:0]
	dst.Size = 0
	if from < l.start || from > l.end {
		return ErrOutOfRange
	}
	err := l.forEachBatch(from, func(b record.Batch) bool {
		if b.NextOffset() > limit || (dst.Size+len(b) > maxBytes && (dst.Size > 0 || !atLeastOne)) {
			return false
		}
		dst.Pieces = append(dst.Pieces, record.Piece{Bytes: b, N: len(b)})
		dst.Size += len(b)
		return true
	})
	if d, ok := errors.AsType[*Damage](err); ok && (dst.Size > 0 || max(d.From, from) >= limit) {
		return nil
	}
	return err
}

// Bytes returns the number of bytes that a Read from from to limit returns.
func (l *Log) Bytes(from, limit int64) int64 {
	n := int64(0)
	_ = l.forEachBatch(from, func(b record.Batch) bool {
		if b.NextOffset() > limit {
			return false
		}
		n += int64(len(b))
		return true
	})
	return n
}

// Size returns the size of the log in bytes.
func (l *Log) Size() int64 {
	n := int64(0)
	for _, e := range l.entries {
		n += int64(len(e.recs))
	}
	return n
}

// SeekTimestamp returns the base offset of the first batch below limit whose largest timestamp is
// at least ms.
func (l *Log) SeekTimestamp(ms, limit int64) (offset int64, ok bool, err error) {
	err = l.forEachBatch(l.start, func(b record.Batch) bool {
		if b.BaseOffset() >= limit {
			return false
		}
		if b.MaxTimestamp() >= ms {
			offset = b.BaseOffset()
			ok = true
		}
		return !ok
	})
	return offset, ok, err
}

// MaxTimestamp returns the largest timestamp and the last offset of its batch, or -1 and -1 for an
// empty log.
func (l *Log) MaxTimestamp() (ms, offset int64) {
	ms, offset = -1, -1
	_ = l.forEachBatch(l.start, func(b record.Batch) bool {
		if b.MaxTimestamp() > ms {
			ms = b.MaxTimestamp()
			offset = b.LastOffset()
		}
		return true
	})
	return ms, offset
}

// Retain removes entries from the start, as wal removes segments. It removes an entry if at least
// keepBytes remain without it (-1 disables this), or if its newest record is older than olderMs. It
// keeps entries that end above upto. It reports whether the log start moved.
func (l *Log) Retain(keepBytes, olderMs, upto int64) (removed bool) {
	size := l.Size()
	for len(l.entries) > 0 {
		e := &l.entries[0]
		bySize := keepBytes >= 0 && size-int64(len(e.recs)) >= keepBytes
		byTime := e.set.MaxTimestamp < olderMs
		if e.set.Next > upto || !(bySize || byTime) {
			break
		}
		size -= int64(len(e.recs))
		_ = l.SetStart(e.set.Next)
		removed = true
	}
	return removed
}
