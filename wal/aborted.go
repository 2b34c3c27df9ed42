package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"weir/protocol/record"
)

// The index of aborted transactions is a chain of files named NNN.aborted. NNN is the offset of the
// marker that ends the first transaction in the file. Numbers are the sizes in bytes; all integers
// are little-endian:
//
//	magic "Wtx1" 4, CRC-32C of the rest 4
//	offset of the last marker before this file, or -1 8
//	transactions: producer id 8, first offset 8, offset of the marker 8
//
// Files are split by markers, not like the data files, so a new segment does not change them.
// Compaction prunes them (abortedprune.go).
//
// A file is deleted when the log start has passed its last marker. The newest file is
// rewritten until it is full. The files are not synced. If a crash damages or loses one, the chain
// is broken there, and the partition restores the rest from the log.
const (
	abortedSuffix = ".aborted"
	abortedMagic  = 0x31787457
	abortedHead   = 16
	abortedEntry  = 24
	fullAborted   = 2048 // transactions in a full file

	// voidProducer replaces the producer id of a transaction that compaction has removed from the
	// log. Some such entries stay, because the offsets of markers link the files of the chain.
	voidProducer = -1
)

// abortedIndex is the part of the index that is in memory. Files are written and removed only with
// the log's mutex held.
type abortedIndex struct {
	mu   sync.Mutex
	full []abortedFile // the full files, in order; a slice in use is never changed
	// The transactions after the full files; a slice in use is never changed.
	open  []record.AbortedTxn
	saved int // number of open transactions in the newest file

	rebuilds atomic.Int64 // odd between ForgetState and StateRebuilt
}

// abortedFile is a full file.
type abortedFile struct {
	first, last int64 // offsets of the first and the last marker
	lowest      int64 // the lowest first offset of its transactions
}

func (l *Log) abortedPath(first int64) string {
	return fmt.Sprintf("%s/%020d%s", l.path, first, abortedSuffix)
}

// lastMarker returns the offset of the newest marker, or -1. The caller holds x.mu.
func (x *abortedIndex) lastMarker() int64 {
	if n := len(x.open); n > 0 {
		return x.open[n-1].LastOffset
	}
	return x.lastFullMarker()
}

// lastFullMarker returns the offset of the newest marker in a full file, or -1.
func (x *abortedIndex) lastFullMarker() int64 {
	if n := len(x.full); n > 0 {
		return x.full[n-1].last
	}
	return -1
}

func (x *abortedIndex) lists() (full []abortedFile, open []record.AbortedTxn, through int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.full, x.open, x.lastMarker()
}

// AddAborted adds a transaction to the index. Transactions must be added in the order of their
// markers; known ones are ignored. The next SaveSnapshot writes the transaction to a file.
func (l *Log) AddAborted(t record.AbortedTxn) {
	x := &l.aborted
	x.mu.Lock()
	if t.LastOffset <= x.lastMarker() {
		x.mu.Unlock()
		return
	}
	x.open = append(x.open, t)
	full := len(x.open) >= fullAborted
	x.mu.Unlock()
	if !full {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkUsable() != nil {
		return
	}
	if err := l.saveAborted(false); err != nil {
		// The error is logged, and the next call tries again.
		_ = l.fail("write the index of aborted transactions of", err)
	}
}

// AbortedThrough returns the offset of the newest marker in the index, or -1.
func (l *Log) AbortedThrough() int64 {
	l.aborted.mu.Lock()
	defer l.aborted.mu.Unlock()
	return l.aborted.lastMarker()
}

// Aborted appends to dst the aborted transactions that may have records in a range of the log. The
// range begins at from, ends below limit and contains the given number of bytes.
func (l *Log) Aborted(
	dst []record.AbortedTxn, from, limit int64, bytes int,
) ([]record.AbortedTxn, error) {
	before := l.aborted.rebuilds.Load()
	all, err := l.findAborted(dst, from, limit, bytes)
	if before%2 == 1 || l.aborted.rebuilds.Load() != before {
		return dst, fmt.Errorf("aborted transactions of %s: %w", l.path, ErrChanged)
	}
	return all, err
}

func (l *Log) findAborted(
	dst []record.AbortedTxn, from, limit int64, bytes int,
) ([]record.AbortedTxn, error) {
	full, open, through := l.aborted.lists()
	if through < from {
		return dst, nil
	}
	limit = l.readEnd(from, limit, bytes)
	given := len(dst)
	for i := sort.Search(len(full), func(i int) bool {
		return full[i].last >= from
	}); i < len(full); i++ {
		if full[i].lowest >= limit {
			continue
		}
		_, txns, err := l.readAborted(full[i].first)
		if notExist(err) && l.leaving.Load() {
			return dst, fmt.Errorf("%s: %w", l.path, ErrClosed)
		}
		if notExist(err) {
			if now, _, _ := l.aborted.lists(); !slices.Contains(now, full[i]) {
				// The file was removed with its records, or an earlier one has absorbed it.
				return l.findAborted(dst[:given], from, limit, bytes)
			}
			err = fmt.Errorf("%w: %w", err, ErrCorrupt)
		}
		if err != nil {
			return dst, l.fail("read aborted transactions of", err)
		}
		// The file may have absorbed the next ones since they were listed.
		listed := sort.Search(len(txns), func(k int) bool { return txns[k].LastOffset > full[i].last })
		dst = appendOverlapping(dst, txns[:listed], from, limit)
	}
	return appendOverlapping(dst, open, from, limit), nil
}

// appendOverlapping appends the transactions that have an offset in [from, limit). txns is in
// order.
func appendOverlapping(dst, txns []record.AbortedTxn, from, limit int64) []record.AbortedTxn {
	i := sort.Search(len(txns), func(i int) bool { return txns[i].LastOffset >= from })
	for _, t := range txns[i:] {
		if t.FirstOffset < limit && t.ProducerID != voidProducer {
			dst = append(dst, t)
		}
	}
	return dst
}

// readEnd returns an offset beyond everything that a Read from from returns with these limits. It
// is the next point of the index, so it is close to the end of the Read.
func (l *Log) readEnd(from, limit int64, bytes int) int64 {
	left := min(int64(bytes), 1<<40)
	// Each entry has a prefix, and even the smallest batch is at least twelve times as large.
	left += left/12 + maxPrefix
	segs := l.view.Load().segs
	for i := findSegment(segs, from); i < len(segs) && segs[i].base < limit; i++ {
		s := segs[i]
		size := s.size.Load()
		pts, err := s.loadPoints()
		if err != nil {
			return limit
		}
		pos := int64(0)
		if from > s.base && len(pts) > 0 {
			pos = posAt(pts, findOffset(pts, from)+1, size)
		}
		if k := sort.Search(len(pts), func(k int) bool {
			return pts[k].pos >= pos+left
		}); k < len(pts) {
			return min(limit, pts[k].offset)
		}
		left -= size - pos
	}
	return limit
}

func encodeAborted(before int64, txns []record.AbortedTxn) []byte {
	le := binary.LittleEndian
	b := make([]byte, abortedHead, abortedHead+abortedEntry*len(txns))
	for _, t := range txns {
		b = le.AppendUint64(b, uint64(t.ProducerID))
		b = le.AppendUint64(b, uint64(t.FirstOffset))
		b = le.AppendUint64(b, uint64(t.LastOffset))
	}
	le.PutUint32(b, abortedMagic)
	le.PutUint64(b[8:], uint64(before))
	le.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
	return b
}

// readAborted reads a file of the chain. before is the offset of the marker before the file. An
// error that is not the file system's wraps ErrCorrupt.
func (l *Log) readAborted(first int64) (before int64, txns []record.AbortedTxn, err error) {
	b, err := readAll(l.dir.fs, l.abortedPath(first))
	if err != nil {
		return -1, nil, err
	}
	if before, txns, err = DecodeAborted(b); err != nil {
		return -1, nil, fmt.Errorf("%s: %w", l.abortedPath(first), err)
	}
	if txns[0].LastOffset != first {
		return -1, nil, fmt.Errorf("%s begins at %d: %w", l.abortedPath(first), txns[0].LastOffset,
			ErrCorrupt)
	}
	return before, txns, nil
}

// DecodeAborted reads the contents of a file of the chain.
func DecodeAborted(b []byte) (before int64, txns []record.AbortedTxn, err error) {
	le := binary.LittleEndian
	n := len(b) - abortedHead
	if n < abortedEntry || n%abortedEntry != 0 || le.Uint32(b) != abortedMagic ||
		le.Uint32(b[4:]) != crc32.Checksum(b[8:], castagnoli) {
		return -1, nil, fmt.Errorf("%d bytes: %w", len(b), ErrCorrupt)
	}
	before = int64(le.Uint64(b[8:]))
	txns = make([]record.AbortedTxn, 0, n/abortedEntry)
	last := before
	for b = b[abortedHead:]; len(b) > 0; b = b[abortedEntry:] {
		t := record.AbortedTxn{
			ProducerID:  int64(le.Uint64(b)),
			FirstOffset: int64(le.Uint64(b[8:])),
			LastOffset:  int64(le.Uint64(b[16:])),
		}
		if t.LastOffset <= last || t.FirstOffset > t.LastOffset {
			return -1, nil, fmt.Errorf("transaction %+v after %d: %w", t, last, ErrCorrupt)
		}
		last = t.LastOffset
		txns = append(txns, t)
	}
	return before, txns, nil
}

// saveAborted writes the transactions that are not in a file yet. The caller holds the log's mutex.
func (l *Log) saveAborted(sync bool) error {
	x := &l.aborted
	x.mu.Lock()
	open := x.open
	saved := x.saved
	before := x.lastFullMarker()
	x.mu.Unlock()
	if len(open) == saved {
		return nil
	}
	if err := writeWhole(l.dir.fs, l.abortedPath(open[0].LastOffset), encodeAborted(before, open),
		sync); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.saved = len(open)
	if len(open) >= fullAborted {
		x.full = append(x.full, newAbortedFile(open))
		// Transactions may have been added in the meantime.
		x.open = slices.Clone(x.open[len(open):])
		x.saved = 0
	}
	return nil
}

// voidAborted hides the transactions with the given markers, which are in order, from readers. The
// change is durable when it returns. The caller holds the log's mutex.
func (l *Log) voidAborted(markers []int64) error {
	x := &l.aborted
	full, _, _ := x.lists()
	for _, f := range full {
		if i, _ := slices.BinarySearch(markers, f.first); i == len(markers) || markers[i] > f.last {
			continue
		}
		before, txns, err := l.readAborted(f.first)
		if err != nil {
			return err
		}
		if voidTxns(txns, markers) {
			if err := writeWhole(l.dir.fs, l.abortedPath(f.first), encodeAborted(before, txns),
				true); err != nil {
				return err
			}
		}
	}
	x.mu.Lock()
	open := slices.Clone(x.open) // readers may be using the old slice
	changed := voidTxns(open, markers)
	if changed {
		x.open = withoutVoid(open)
		x.saved = 0
	}
	x.mu.Unlock()
	if changed {
		if err := l.saveAborted(true); err != nil {
			return err
		}
	}
	return syncOrNil(l.dir.fs.SyncDir(l.path))
}

// voidTxns removes the producer ids from the transactions with the given markers. It returns true
// if it has changed any.
func voidTxns(txns []record.AbortedTxn, markers []int64) (changed bool) {
	for i := range txns {
		if _, ok := slices.BinarySearch(markers, txns[i].LastOffset); ok &&
			txns[i].ProducerID != voidProducer {
			txns[i].ProducerID = voidProducer
			changed = true
		}
	}
	return changed
}

func newAbortedFile(txns []record.AbortedTxn) abortedFile {
	f := abortedFile{
		first:  txns[0].LastOffset,
		last:   txns[len(txns)-1].LastOffset,
		lowest: txns[0].FirstOffset,
	}
	for _, t := range txns {
		f.lowest = min(f.lowest, t.FirstOffset)
	}
	return f
}

// loadAborted reads the chain of files. firsts are the offsets in their names, in order. The start
// and the end of the log must be known. After a break in the chain, loadAborted removes the
// remaining files.
func (l *Log) loadAborted(firsts []int64) error {
	x := &l.aborted
	start := l.start.Load()
	end := l.end.Load()
	var stale []int64
	broken := false
	x.mu.Lock()
	x.full = nil
	x.open = nil
	x.saved = 0 // an earlier attempt may have failed
	x.mu.Unlock()
	for _, first := range firsts {
		var before int64
		var txns []record.AbortedTxn
		if !broken {
			var err error
			if before, txns, err = l.readAborted(first); isTransient(err) {
				return err
			} else if err != nil {
				l.dir.log.Warn("index of aborted transactions is damaged and will be rebuilt",
					"log", l.name, "error", err)
				broken = true
			}
		}
		switch {
		case broken:
		case txns[len(txns)-1].LastOffset < max(start, x.lastMarker()+1):
			stale = append(stale, first) // a crash has restored a deleted or absorbed file
			continue
		case x.lastMarker() < 0 && before < start, x.lastMarker() >= 0 && before == x.lastMarker():
		default:
			l.dir.log.Warn("index of aborted transactions has a gap and will be rebuilt", "log",
				l.name, "after", x.lastMarker())
			broken = true
		}
		if broken || first >= end {
			stale = append(stale, first)
			broken = true
			continue
		}
		x.closeOpen()
		x.open = txns
		x.saved = len(txns)
	}
	if len(x.open) >= fullAborted {
		x.closeOpen()
	}
	return l.cutAborted(end, stale)
}

// closeOpen turns the open transactions into a full file.
func (x *abortedIndex) closeOpen() {
	if len(x.open) > 0 {
		x.full = append(x.full, newAbortedFile(x.open))
	}
	x.open, x.saved = nil, 0
}

// cutAborted removes the transactions whose marker is at or above end, and the stale files. The
// removal is durable: after a crash, an old file could otherwise be taken for an index of later
// records. The caller holds the log's mutex.
func (l *Log) cutAborted(end int64, stale []int64) error {
	x := &l.aborted
	x.mu.Lock()
	full := x.full
	open := x.open
	saved := x.saved
	n := sort.Search(len(full), func(i int) bool { return full[i].last >= end })
	k := sort.Search(len(open), func(i int) bool { return open[i].LastOffset >= end })
	x.mu.Unlock()
	if n == len(full) && k == len(open) && len(stale) == 0 {
		return nil
	}
	stale = slices.Clone(stale)
	kept := open[:k]
	if n < len(full) {
		kept = nil
		if full[n].first < end {
			// Otherwise the partition restores them.
			if _, txns, err := l.readAborted(full[n].first); err == nil {
				kept = txns[:sort.Search(len(txns), func(i int) bool {
					return txns[i].LastOffset >= end
				})]
			} else if isTransient(err) {
				return err
			}
		}
	}
	for _, file := range full[n:] {
		stale = append(stale, file.first)
	}
	if saved > 0 {
		stale = append(stale, open[0].LastOffset)
	}
	x.mu.Lock()
	x.full = full[:n:n]
	x.open = slices.Clone(kept)
	x.saved = 0
	x.mu.Unlock()
	var err error
	if len(kept) > 0 {
		err = l.saveAborted(true)
	}
	if err == nil {
		err = l.removeAborted(stale, kept)
	}
	if err != nil { // the next call must find everything that is still to be removed
		x.mu.Lock()
		x.full = full
		x.open = open
		x.saved = saved
		x.mu.Unlock()
	}
	return err
}

// removeAborted deletes files, except the one that contains kept, and syncs the directory.
func (l *Log) removeAborted(firsts []int64, kept []record.AbortedTxn) error {
	for _, first := range firsts {
		if len(kept) > 0 && kept[0].LastOffset == first {
			continue
		}
		if err := l.dir.fs.Remove(l.abortedPath(first)); err != nil && !notExist(err) {
			return err
		}
	}
	return syncOrNil(l.dir.fs.SyncDir(l.path))
}

// trimAborted deletes the files below the log start. The caller holds the log's mutex.
func (l *Log) trimAborted() {
	x := &l.aborted
	start := l.start.Load()
	x.mu.Lock()
	n := sort.Search(len(x.full), func(i int) bool { return x.full[i].last >= start })
	var gone []int64
	for _, f := range x.full[:n] {
		gone = append(gone, f.first)
	}
	x.full = x.full[n:]
	if len(x.open) > 0 && x.lastMarker() < start {
		if x.saved > 0 {
			gone = append(gone, x.open[0].LastOffset)
		}
		x.open, x.saved = nil, 0
	}
	x.mu.Unlock()
	for _, first := range gone {
		if err := l.dir.fs.Remove(l.abortedPath(first)); err != nil && !notExist(err) {
			l.dir.log.Warn("could not delete an old index of aborted transactions, will retry at the "+
				"next start", "log", l.name, "error", err)
		}
	}
}
