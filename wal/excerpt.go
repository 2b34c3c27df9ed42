package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"weir/protocol/record"
)

// excerpt is the record.Source for consecutive batches of a segment: the bytes between two
// positions, without the prefixes of entries, and possibly without empty batches. Its memory does
// not depend on their number, and it has the file open only during a call, or from Open to Close.
//
// Invariants:
//
//  1. The segment is pinned (pin.go), so its bytes are those that were planned, or reading fails.
//  2. All headers are checked, except in large entries of at least copyBelow bytes, and the last
//     batch must end where it was planned to. So damage cannot shift the bytes of a response.
//  3. The offset after each run is known, so that the base offset of the next batch is checked too.
type excerpt struct {
	segment *segment
	found   *findings // at the time of the plan
	first   place
	end     int64 // position after the last batch
	size    int64 // of the batches
	records bool  // the reader wants only batches with records
	omits   bool  // there are empty batches to leave out
	skipped int   // reader.skipped at the first batch
	// copyBelow is the size below which even a large entry is read, because the plan has not checked it.
	copyBelow int64

	place
	file *readFile // from Open to Close
	head [entryHead]byte
}

// entryHead is enough for the prefix of an entry and the header of its first batch.
const entryHead = maxPrefix + record.HeaderSize

// place is how far an excerpt has been read. pos <= runEnd <= entryEnd are positions in the file.
type place struct {
	done     int64 // bytes of the batches before pos
	pos      int64
	runEnd   int64 // the bytes from pos up to here are sent as they are
	entryEnd int64
	next     int64 // offset of the batch after the run; 0 if unknown
}

func (p *place) advance(n int64) {
	p.pos += n
	p.done += n
}

// Open implements record.Source.
func (e *excerpt) Open() (fd int, err error) {
	if e.file, err = e.segment.acquirePinned(); err != nil {
		return 0, e.fail(err)
	}
	return int(e.file.Fd()), nil
}

// Close implements record.Source.
func (e *excerpt) Close() error {
	e.file.release()
	e.file = nil
	if e.segment.pins.isCut.Load() {
		return e.fail(errGone)
	}
	return nil
}

// Locate implements record.Source.
func (e *excerpt) Locate(at int64) (pos int64, n int, err error) {
	if err := e.seek(at); err != nil {
		return 0, 0, e.fail(err)
	}
	if e.runEnd-e.pos < e.copyBelow {
		return e.pos, 0, nil // one read also gets the next entries
	}
	return e.pos, int(e.runEnd - e.pos), nil
}

// Fill implements record.Source.
func (e *excerpt) Fill(b []byte, at int64) (n int, err error) {
	if at >= e.size {
		return 0, io.ErrUnexpectedEOF
	}
	for err = e.seek(at); err == nil && n == 0 && len(b) > 0; {
		switch run := e.runEnd - e.pos; {
		case run >= min(int64(len(b)), indexInterval):
			n = int(min(run, int64(len(b))))
			_, err = e.read(b[:n])
			e.advance(int64(n))
		case run == 0 && len(b) < entryHead:
			err = e.readRun()
		default:
			n, err = e.readBatches(b)
		}
	}
	if err != nil {
		return 0, e.fail(err)
	}
	return n, nil
}

// read fills b from the current position, but not beyond the end.
func (e *excerpt) read(b []byte) ([]byte, error) {
	f, err := e.segment.acquirePinned()
	if err != nil {
		return nil, err
	}
	defer f.release()
	b = b[:min(int64(len(b)), e.end-e.pos)]
	err = readDescriptor(int(f.Fd()), b, e.pos)
	if e.segment.pins.isCut.Load() {
		return nil, errGone
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = readError(io.EOF)
	}
	return b, err
}

// readBatches reads into b, and moves the bytes to send to its beginning.
func (e *excerpt) readBatches(b []byte) (n int, err error) {
	from := e.pos
	for b, err = e.read(b); err == nil; {
		rest := b[e.pos-from:]
		k := copy(b[n:], rest[:min(int64(len(rest)), e.runEnd-e.pos)])
		n += k
		e.advance(int64(k))
		if rest = rest[k:]; e.done == e.size || int64(len(rest)) < min(entryHead, e.end-e.pos) {
			break
		}
		err = e.parseRun(rest)
	}
	return n, err
}

// seek moves to the byte at. If a large entry begins there, it becomes the run.
func (e *excerpt) seek(at int64) error {
	if at < e.done {
		e.place = e.first
	}
	for {
		e.advance(min(at-e.done, e.runEnd-e.pos))
		err := e.findLargeRun()
		if err != nil || e.done == at {
			return err
		}
		if e.pos == e.runEnd {
			if err := e.readRun(); err != nil {
				return err
			}
		}
	}
}

// findLargeRun begins a run without reading, if the index is in memory and has a large entry here.
func (e *excerpt) findLargeRun() error {
	size, index := e.segment.size.Load(), e.segment.pts.Load()
	if e.pos != e.entryEnd || e.pos == e.end || e.omits || index == nil {
		return nil
	}
	pts := index.published()
	k := findPosition(pts, e.pos)
	if k == len(pts) || pts[k].pos != e.pos || pts[k].kind != largePoint {
		return nil
	}
	k = spanEnd(pts, k)
	end := posAt(pts, k, size)
	if end-e.pos < e.copyBelow {
		return nil
	}
	if e.entryEnd, e.next = end, 0; k < len(pts) {
		e.next = pts[k].offset
	}
	e.pos += int64(prefixOf(e.entryEnd - e.pos))
	return e.beginRun(min(e.entryEnd, e.end))
}

// readRun is parseRun for a header that is not in memory.
func (e *excerpt) readRun() error {
	b, err := e.read(e.head[:])
	if err != nil {
		return err
	}
	return e.parseRun(b)
}

// parseRun makes the next batch the run, or skips it if it is omitted. b begins at e.pos.
func (e *excerpt) parseRun(b []byte) error {
	if e.pos == e.entryEnd {
		length, n := binary.Uvarint(b)
		if n <= 0 {
			return fmt.Errorf("no entry at %d: %w", e.pos, ErrCorrupt)
		}
		b = b[n:]
		e.pos += int64(n)
		e.entryEnd = e.pos + int64(min(length, uint64(e.end-e.pos)))
	}
	h := record.Batch(b)
	if len(h) < record.HeaderSize || h.Magic() != 2 || h.Size() < record.HeaderSize {
		return fmt.Errorf("no batch at %d: %w", e.pos, ErrCorrupt)
	}
	if e.next != 0 && h.BaseOffset() != e.next && !e.found.gaps ||
		e.records && h.Count() == 0 && h.Size() != record.HeaderSize {
		return fmt.Errorf("batch at offset %d with %d records, but the next offset is %d: %w", h.BaseOffset(),
			h.Count(), e.next, ErrCorrupt)
	}
	e.next = h.NextOffset()
	end := e.pos + int64(h.Size())
	if e.omits && h.Count() == 0 {
		e.pos = end
	}
	return e.beginRun(end)
}

func (e *excerpt) beginRun(end int64) error {
	e.runEnd = end
	left := e.size - e.done - (end - e.pos)
	if end < e.pos || end > min(e.entryEnd, e.end) || left < 0 || (left == 0) != (end == e.end) {
		return fmt.Errorf("the batches at %d have changed: %w", e.pos, ErrCorrupt)
	}
	return nil
}

// fail returns the error to report. It has damage investigated, so that the next plan ends before it.
func (e *excerpt) fail(err error) error {
	s := e.segment
	e.place = e.first
	cause := s.readFailed(e.found, err)
	if suspect, ok := errors.AsType[*suspectError](cause); ok {
		if cause = suspect.investigate(); cause == nil {
			return fmt.Errorf("%s: %w", s.path(), err)
		}
	}
	if errors.Is(cause, errGone) {
		return fmt.Errorf("%s was truncated or removed while its records were sent: %w", s.path(), cause)
	}
	return s.log.fail("read", cause)
}
