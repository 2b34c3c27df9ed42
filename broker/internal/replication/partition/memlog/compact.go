package memlog

import (
	"errors"
	"slices"

	"weir/protocol/record"
)

// Compacted returns the offset up to which the log is compacted.
func (l *Log) Compacted() int64 { return l.compacted }

// Compact replaces each batch below upto by what rewrite returns for it, which may be nothing. upto
// must be the end of a batch, and that batch must not be removed. The log must not be damaged.
func (l *Log) Compact(upto int64, rewrite func(b record.Batch) record.Batch) error {
	var entries []appendedSet
	var markers []int64
	next := l.start
	var invalid error
	err := l.forEachBatch(l.start, func(b record.Batch) bool {
		if b.BaseOffset() < upto {
			b = rewrite(b)
		}
		if len(b) == 0 {
			return true
		}
		if b.Control() && b.Count() > 0 {
			markers = append(markers, b.LastOffset())
		}
		var set record.Set
		set, invalid = record.Check(b)
		set.Base, next = min(next, set.Base), set.Next
		entries = append(entries, appendedSet{b, set})
		return invalid == nil
	})
	if err != nil || invalid != nil {
		return errors.Join(err, invalid)
	}
	l.entries = entries
	l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t record.AbortedTxn) bool {
		_, hasMarker := slices.BinarySearch(markers, t.LastOffset)
		return !hasMarker
	})
	l.compacted = upto
	return nil
}
