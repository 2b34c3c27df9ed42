package wal

import (
	"slices"
	"sort"

	"weir/protocol/record"
)

// Compaction prunes void entries from the index of aborted transactions, and merges files that have
// become small.
//
//  1. Only void entries are removed, which no reader gets anyway.
//  2. The first and the last entry of a file stay, because they name it and link the chain.
//  3. A merged file is durable and listed before the files that it has absorbed are removed. A
//     reader that misses one starts again. After a crash, loading removes them; earlier versions
//     see a gap there, and rebuild the rest from the log.

// maxAbsorbed limits the files that are read while appends wait.
const maxAbsorbed = 32

// withoutVoid removes void entries in place. The last one of each run stays: if a truncation removes
// the entries after it, a snapshot is valid only if the index still reaches that marker.
func withoutVoid(txns []record.AbortedTxn) []record.AbortedTxn {
	kept := txns[:0]
	for i, t := range txns {
		if i == 0 || i == len(txns)-1 || t.ProducerID != voidProducer || txns[i+1].ProducerID != voidProducer {
			kept = append(kept, t)
		}
	}
	return kept
}

// pruneAborted prunes the full files that begin below the offset end.
func (l *Log) pruneAborted(end int64) (err error) {
	for from := int64(0); from < end && err == nil; {
		from, err = l.pruneAbortedFile(from, end)
	}
	return err
}

// pruneAbortedFile prunes the first full file in a range, and returns the offset at which to continue.
func (l *Log) pruneAbortedFile(from, end int64) (next int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := &l.aborted
	full, _, _ := x.lists()
	i := sort.Search(len(full), func(i int) bool { return full[i].first >= from })
	if err := l.checkUsable(); err != nil || l.staleAbove || i == len(full) || full[i].first >= end {
		return end, err
	}
	first := full[i].first
	before, txns, err := l.readAborted(first)
	if err != nil {
		return end, err
	}
	had := len(txns)
	txns = withoutVoid(txns)
	var absorbed []int64
	for _, f := range full[i+1 : min(len(full), i+1+maxAbsorbed)] {
		_, more, err := l.readAborted(f.first)
		if err != nil {
			return end, err
		}
		merged := withoutVoid(slices.Concat(txns, more))
		if len(merged) > fullAborted {
			break
		}
		txns, absorbed = merged, append(absorbed, f.first)
	}
	if len(txns) == had && len(absorbed) == 0 {
		return first + 1, nil
	}
	if err := writeWhole(l.dir.fs, l.abortedPath(first), encodeAborted(before, txns), true); err != nil {
		return end, err
	}
	x.mu.Lock()
	x.full = slices.Concat(full[:i], []abortedFile{newAbortedFile(txns)}, full[i+1+len(absorbed):])
	x.mu.Unlock()
	if err = l.dir.fs.SyncDir(l.path); err == nil {
		err = l.removeAborted(absorbed, nil)
	}
	if err != nil { // after a truncation, an absorbed file could be taken for an index of later records
		return end, l.fail("prune aborted transactions of", markLasting(err))
	}
	return first, nil
}
