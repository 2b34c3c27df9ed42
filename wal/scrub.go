package wal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// Scrubber verifies the files of logs that are in use. It reads from the disk, past the page cache.
// It can be used for any number of logs, but not concurrently.
type Scrubber struct {
	// Step is called after n bytes were read. It may wait, and its error ends the scrub.
	Step func(n int) error
	// Rebuilt is called with the path of each invalid file that was rebuilt or is no longer needed.
	Rebuilt func(path string)
	// Batch is called for each batch with a valid CRC, which does not cover the leader epoch. It may be nil.
	Batch func(lastOffset int64, leaderEpoch int32)

	buf []byte
}

// Segment verifies the first segment with an offset at or above from, and its sidecar. The log
// reports damage like that which a reader finds. Segment returns the offset after the segment, or
// -1 at the end of the log.
func (c *Scrubber) Segment(l *Log, from int64) (next int64, err error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	l.mu.Lock() // so that the size of the tail matches its end
	segs := l.view.Load().segs
	i := findSegment(segs, from)
	for i < len(segs) && segs[i].next.Load() <= from {
		i++
	}
	if i == len(segs) {
		l.mu.Unlock()
		return -1, nil
	}
	s := segs[i]
	size, next := s.size.Load(), s.next.Load()
	l.mu.Unlock()
	if size > 0 {
		err = c.verifySegment(s, size, next)
	}
	if err == nil && s.hasSidecar.Load() && !s.isDamaged() {
		err = c.verifySidecar(s)
	}
	if errors.Is(s.orGone(err), errGone) {
		return from, l.checkUsable() // verify what has replaced it
	}
	if i == len(segs)-1 {
		next = -1
	}
	return next, err
}

func (c *Scrubber) verifySegment(s *segment, size, next int64) error {
	bad := c.readFile(s.dir, s.path(), func(f io.ReaderAt, fileSize int64) error {
		if fileSize < size+s.pad {
			return fmt.Errorf("the file has %d of %d bytes: %w", fileSize, size+s.pad, ErrCorrupt)
		}
		sc := newScanner(f, s.base)
		sc.following = next
		if c.Batch != nil {
			sc.onBatch = func(_ int64, b batchInfo) { c.Batch(b.next-1, b.leaderEpoch) }
		}
		if err := sc.scanUpTo(size); err != nil || s.pad == 0 {
			return err
		}
		return checkPadding(f, size, s.pad)
	})
	if !isDamage(bad) && !errors.Is(bad, errNotZero) {
		return bad
	}
	if err := s.verifyLive(); err != nil {
		return s.log.fail("scrub", err)
	}
	s.load.Lock()
	defer s.load.Unlock()
	if !s.isDamaged() && !s.isGone() {
		// No records are lost yet: the page cache or an open file still has them.
		d := Damage{From: next, To: next, File: s.path(), Position: size, Reason: bad.Error()}
		s.addDamage(d)
		s.log.logDamage(d)
		s.log.noteDamage()
	}
	return nil
}

func (c *Scrubber) verifySidecar(s *segment) error {
	l := s.log
	path := l.sidecarPath(s.index)
	valid, err := c.isValid(l.dir, path, func(data []byte) bool {
		info, ok := decodeSidecarHead(data)
		if ok {
			_, ok = decodePoints(data[sidecarHead:], info)
		}
		return ok && info.index == s.index
	})
	if valid || err != nil {
		return err
	}
	l.side.Lock()
	defer l.side.Unlock()
	s.load.Lock()
	if _, err = s.rescan(); err == nil {
		s.dir.indexes.remove(s) // the index must stay in memory until it is written
		s.oldSidecar.Store(false)
		s.hasSidecar.Store(false)
	}
	s.load.Unlock()
	if err == nil {
		err = l.putSidecars([]*segment{s})
	}
	if err != nil {
		return l.failUnlessRebuildable("write sidecar", s.orGone(err))
	}
	if s.hasSidecar.Load() {
		c.Rebuilt(path)
	}
	return nil
}

// State verifies the snapshots and the index of aborted transactions. If the index is invalid from
// an offset on, it returns that offset for ForgetState, and otherwise math.MaxInt64. It removes
// invalid snapshots, and then sets needsSnapshot.
func (c *Scrubber) State(l *Log) (invalidFrom int64, needsSnapshot bool, err error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, false, err
	}
	snapshots, err := l.snapshotOffsets()
	for _, at := range snapshots {
		err = errors.Join(err, c.replaceInvalid(l, l.snapshotPath(at), isValidSnapshot, func() (bool, error) {
			if all, err := l.snapshotOffsets(); err != nil || !slices.Contains(all, at) {
				return false, err
			}
			needsSnapshot = true
			return true, l.removeSnapshots([]int64{at})
		}))
	}
	isChain := func(data []byte) bool { _, _, err := DecodeAborted(data); return err == nil }
	invalidFrom = math.MaxInt64
	x := &l.aborted
	x.mu.Lock()
	full, open, isSaved := x.full, x.open, x.saved > 0
	x.mu.Unlock()
	for _, f := range full {
		err = errors.Join(err, c.replaceInvalid(l, l.abortedPath(f.first), isChain, func() (bool, error) {
			if now, _, _ := x.lists(); slices.Contains(now, f) {
				invalidFrom = min(invalidFrom, f.first)
			}
			return false, nil
		}))
	}
	if !isSaved {
		return invalidFrom, needsSnapshot, err
	}
	first := open[0].LastOffset
	return invalidFrom, needsSnapshot, errors.Join(err, c.replaceInvalid(l, l.abortedPath(first), isChain, func() (bool, error) {
		x.mu.Lock()
		isOpen := x.saved > 0 && x.open[0].LastOffset == first
		if isOpen {
			x.saved = 0
		}
		x.mu.Unlock()
		return isOpen, l.saveAborted(true)
	}))
}

// replaceInvalid calls replace with the log's mutex held if a file is invalid or missing. replace
// reports whether it has replaced the file, which the log may no longer have.
func (c *Scrubber) replaceInvalid(
	l *Log, path string, check func([]byte) bool, replace func() (bool, error),
) error {
	if valid, err := c.isValid(l.dir, path, check); valid || err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	replaced, err := replace()
	if replaced && err == nil {
		c.Rebuilt(path)
	}
	return err
}

// isValid reports whether a file exists, is readable and passes a check.
func (c *Scrubber) isValid(d *Dir, path string, check func([]byte) bool) (bool, error) {
	var data []byte
	err := c.readFile(d, path, func(f io.ReaderAt, size int64) error {
		data = make([]byte, size)
		_, err := f.ReadAt(data, 0)
		return readError(err)
	})
	if isDamage(err) {
		return false, nil
	}
	return err == nil && check(data), err
}

// Verify scans the segment that contains an offset, because a reader has got an invalid batch
// there. Reads do not check CRCs.
func (l *Log) Verify(offset int64) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	segs := l.view.Load().segs
	s := segs[findSegment(segs, offset)]
	if s.size.Load() == 0 || s.findings().firstDamage(offset, offset+1) != nil {
		return nil
	}
	if err := s.verifyLive(); !errors.Is(err, errGone) {
		return l.fail("verify", err)
	}
	return nil
}

// verifyLive scans a segment of a log that is in use.
func (s *segment) verifyLive() error {
	suspect := &suspectError{s, s.findings(), ErrCorrupt}
	if err := suspect.investigate(); !errors.Is(err, suspect) {
		return err
	}
	return nil
}
