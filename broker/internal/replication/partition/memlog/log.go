package memlog

import (
	"errors"
	"fmt"
	"slices"

	"weir/protocol/record"
)

var (
	// ErrFailed is returned by operations that a test has made fail.
	ErrFailed = errors.New("memlog: failed on request")
	// ErrOutOfRange is returned by Read for an offset below Start or above End.
	ErrOutOfRange = errors.New("memlog: offset out of range")
)

// appendedSet contains the batches of one Append.
type appendedSet struct {
	recs []byte
	set  record.Set
}

type snapshot struct {
	offset int64
	state  []byte
}

// Log is a log in memory. The zero value is an empty log that starts at offset 0.
type Log struct {
	start, end, synced int64
	compacted          int64
	entries            []appendedSet
	snapshots          []snapshot          // by at
	aborted            []record.AbortedTxn // by LastOffset
	damage             []Damage            // in order; never changed
	// FailAppends makes the nth Append from now fail; 1 is the next. 0 disables this.
	FailAppends int
	// FailSync makes every Sync fail.
	FailSync bool
	// Appends and Syncs count successful calls.
	Appends, Syncs int
}

// Start returns the log start offset.
func (l *Log) Start() int64 { return l.start }

// End returns the log end offset.
func (l *Log) End() int64 { return l.end }

// Synced returns the offset up to which Crash keeps the log.
func (l *Log) Synced() int64 { return l.synced }

// Append appends a copy of recs.
func (l *Log) Append(recs []byte, set record.Set) error {
	if set.Base != l.end || set.Next <= set.Base || len(recs) < record.HeaderSize {
		return fmt.Errorf("memlog: append of %d bytes, %d..%d, at %d", len(recs), set.Base,
			set.Next, l.end)
	}
	if l.FailAppends > 0 {
		l.FailAppends--
		if l.FailAppends == 0 {
			return ErrFailed
		}
	}
	l.entries = append(l.entries, appendedSet{slices.Clone(recs), set})
	l.end = set.Next
	l.Appends++
	return nil
}

// Sync makes all appended records durable.
func (l *Log) Sync() error {
	if l.FailSync {
		return ErrFailed
	}
	l.synced = l.end
	l.Syncs++
	return nil
}

// Crash removes all unsynced records and their snapshots, like a loss of power.
func (l *Log) Crash() {
	synced, damage := l.synced, l.damage
	l.damage = nil // a log never ends below its durable position
	l.truncate(synced)
	l.damage = slices.DeleteFunc(slices.Clone(damage), func(d Damage) bool { return d.From >= synced })
	if n := len(l.damage); n > 0 && l.damage[n-1].To >= l.end {
		l.damage[n-1].To, l.end, l.synced = synced, synced, synced
	}
}

// indexOf returns the index of the entry that contains offset, or len(entries).
func (l *Log) indexOf(offset int64) int {
	i, _ := slices.BinarySearchFunc(l.entries, offset, func(e appendedSet, o int64) int {
		if e.set.Next <= o {
			return -1
		}
		return 1
	})
	return i
}

// forEachBatch calls fn for each batch from the one that contains offset, until fn returns false.
func (l *Log) forEachBatch(offset int64, fn func(b record.Batch) bool) error {
	damage := l.damageIn(offset, l.end)
	for i := l.indexOf(offset); i < len(l.entries); i++ {
		for rest := l.entries[i].recs; len(rest) > 0; {
			b, r, err := record.Next(rest)
			if err != nil {
				return err
			}
			if damage != nil && b.BaseOffset() >= damage.From {
				return damage
			}
			if b.NextOffset() > offset && !fn(b) {
				return nil
			}
			rest = r
		}
	}
	if damage != nil {
		return damage
	}
	return nil
}

// Scan calls fn for each batch from the one that contains the offset from. fn receives only the
// header, or the whole of a small control batch.
func (l *Log) Scan(from int64, fn func(h record.Batch) bool) error {
	return l.forEachBatch(from, func(b record.Batch) bool {
		if b.Control() && len(b) <= record.MaxMarker {
			return fn(b)
		}
		return fn(b[:record.HeaderSize:record.HeaderSize])
	})
}

// TruncateTo removes all batches that contain offsets at or above offset.
func (l *Log) TruncateTo(offset int64) error {
	l.truncate(offset)
	return nil
}

func (l *Log) truncate(offset int64) {
	if offset >= l.end {
		return
	}
	for n := len(l.damage); n > 0 && offset <= l.damage[n-1].To; n-- {
		offset, l.damage = min(offset, l.damage[n-1].From), l.damage[:n-1]
	}
	i := l.indexOf(offset)
	var keep []byte
	set := record.Set{MaxTimestamp: -1, MaxTimestampOffset: -1, LeaderEpoch: -1}
	if i < len(l.entries) {
		set.Base, set.Next = l.entries[i].set.Base, l.entries[i].set.Base
		for rest := l.entries[i].recs; len(rest) > 0; {
			b, r, err := record.Next(rest)
			if err != nil || b.NextOffset() > offset {
				break
			}
			keep = append(keep, b...)
			set.Next = b.NextOffset()
			set.LeaderEpoch = b.LeaderEpoch()
			set.Records = set.Records + b.Count()
			if b.MaxTimestamp() > set.MaxTimestamp {
				set.MaxTimestamp = b.MaxTimestamp()
				set.MaxTimestampOffset = b.LastOffset()
			}
			rest = r
		}
	}
	l.entries = slices.Clone(l.entries[:i])
	l.end = l.start
	if len(keep) > 0 {
		l.entries = append(l.entries, appendedSet{keep, set})
		l.end = max(set.Next, l.start)
	} else if i > 0 {
		l.end = max(l.entries[i-1].set.Next, l.start)
	}
	l.synced = min(l.synced, l.end)
	l.compacted = min(l.compacted, l.end)
	l.dropSnapshots()
	l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t record.AbortedTxn) bool {
		return t.LastOffset >= l.end
	})
}

func (l *Log) dropSnapshots() {
	l.snapshots = slices.DeleteFunc(l.snapshots, func(s snapshot) bool { return s.offset > l.end })
}

// Reset removes all records and continues with an empty log at start.
func (l *Log) Reset(start int64) error {
	l.start = start
	l.end = start
	l.synced = start
	l.compacted = 0
	l.entries = nil
	l.snapshots = nil
	l.aborted = nil
	l.damage = nil
	return nil
}

// SetStart moves the log start offset forward, and removes the entries that are completely below
// it.
func (l *Log) SetStart(offset int64) error {
	if offset > l.end {
		return fmt.Errorf("memlog: start %d above the end %d", offset, l.end)
	}
	l.start = max(l.start, offset)
	l.synced = max(l.synced, l.start)
	l.entries = slices.Clone(l.entries[l.indexOf(l.start):])
	l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t record.AbortedTxn) bool {
		return t.LastOffset < l.start
	})
	return nil
}

// SaveSnapshot saves the state at offset at.
func (l *Log) SaveSnapshot(at int64, state []byte) error {
	if at > l.end {
		return fmt.Errorf("memlog: snapshot at %d above the end %d", at, l.end)
	}
	l.snapshots = slices.DeleteFunc(l.snapshots, func(s snapshot) bool { return s.offset >= at })
	l.snapshots = append(l.snapshots, snapshot{at, slices.Clone(state)})
	if n := len(l.snapshots); n > 2 {
		l.snapshots = l.snapshots[n-2:]
	}
	return nil
}

// Snapshot returns the newest snapshot at or below max.
func (l *Log) Snapshot(max int64) (at int64, state []byte, ok bool, err error) {
	for i := len(l.snapshots) - 1; i >= 0; i-- {
		if s := l.snapshots[i]; s.offset <= max {
			return s.offset, s.state, true, nil
		}
	}
	return 0, nil, false, nil
}

// AddAborted adds a transaction to the index of aborted transactions, unless the index contains it.
func (l *Log) AddAborted(t record.AbortedTxn) {
	if t.LastOffset > l.AbortedThrough() {
		l.aborted = append(l.aborted, t)
	}
}

// AbortedThrough returns the LastOffset of the newest aborted transaction, or -1.
func (l *Log) AbortedThrough() int64 {
	if n := len(l.aborted); n > 0 {
		return l.aborted[n-1].LastOffset
	}
	return -1
}

// Aborted appends to dst the aborted transactions that may have records in a range of the log. The
// range begins at from, ends below limit and contains the given number of bytes.
func (l *Log) Aborted(
	dst []record.AbortedTxn, from, limit int64, bytes int,
) ([]record.AbortedTxn, error) {
	upto := from
	if l.forEachBatch(from, func(b record.Batch) bool {
		upto = b.NextOffset()
		bytes -= len(b)
		return bytes > 0
	}) != nil {
		upto = limit
	}
	for _, t := range l.aborted {
		if t.LastOffset >= from && t.FirstOffset < min(upto, limit) {
			dst = append(dst, t)
		}
	}
	return dst, nil
}

// LoseAborted removes the aborted transactions from the index whose marker is at or above offset.
func (l *Log) LoseAborted(offset int64) {
	l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t record.AbortedTxn) bool {
		return t.LastOffset >= offset
	})
}

// DropSnapshots removes all snapshots, so that the state must be rebuilt from the log.
func (l *Log) DropSnapshots() { l.snapshots = nil }

// Clone returns an independent copy of the log.
func (l *Log) Clone() *Log {
	c := *l
	c.entries = slices.Clone(l.entries)
	c.snapshots = slices.Clone(l.snapshots)
	c.aborted = slices.Clone(l.aborted)
	return &c
}
