package segments

import (
	"context"
	"fmt"
	"io"

	"weir/broker/internal/replication/remotelog"
	"weir/internal/sys/buffer"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// copyBelow is the size below which records are copied into memory. To keep the file open until
// they are sent would cost more.
const copyBelow = 16 << 10

// Read implements remotelog.Part. Batches are not copied: the result refers to Kafka's file.
func (p *Part) Read(_ context.Context, q *remotelog.Range, to *remotelog.Batches) error {
	if q.From < p.start.Load() || q.From > p.end {
		return remotelog.ErrOffsetOutOfRange
	}
	limit := min(q.Limit, p.end)
	last := q.From // the offset after the records
	for i := p.findSegment(q.From); i < len(p.segments) && q.From < limit && p.segments[i].base < limit; i++ {
		if p.segments[i].size.Load() == 0 {
			continue
		}
		r := reader{part: p, segment: p.segments[i], wanted: q, limit: limit}
		err := r.readSegment(&to.Records)
		if err != nil {
			return err
		}
		last = r.next
		if to.Records.Size > 0 || r.isComplete {
			break
		}
	}
	if !q.Committed {
		return nil
	}
	aborted, err := p.findAborted(q.From, last)
	to.Aborted = aborted
	return err
}

// reader reads batches from one segment.
type reader struct {
	part    *Part
	segment *segment
	wanted  *remotelog.Range
	limit   int64
	file    vfs.File

	begin, end int64 // the positions of the batches that were found
	next       int64 // the offset after them
	isComplete bool  // no more batches may follow, also not from the next segment
}

// readSegment reads batches into to. Without any, they may be in the next segment.
func (r *reader) readSegment(to *record.Data) error {
	f, size, err := r.part.openSegment(r.segment)
	if err != nil {
		return err
	}
	r.file = f
	from, err := r.part.resumeAt(r.segment, f, size, r.wanted.From)
	if err != nil {
		f.Close()
		return err
	}
	w := r.part.newWalk(r.segment, f, from, size)
	isOld, err := r.findBatches(w)
	switch {
	case err != nil:
	case isOld:
		err = r.convertMessages(w, to)
	case r.end > r.begin && r.end-r.begin <= copyBelow:
		err = r.copyBatches(to)
	case r.end > r.begin:
		n := int(r.end - r.begin)
		to.Pieces = append(to.Pieces[:0], record.Piece{FD: int(f.Fd()), Pos: r.begin, N: n})
		to.Size = n
		to.Owner = &openFile{f, w.name}
		r.part.resumeLater(r.segment, r.next, r.end)
		return nil
	}
	f.Close()
	return err
}

// findBatches finds the batches to return. isOld is true if the first of them is a message of
// format 0 or 1, which w returns again with its next step.
func (r *reader) findBatches(w *walk) (isOld bool, err error) {
	r.next = r.wanted.From
	for {
		u, err := w.step()
		if err == io.EOF || err != nil && r.end > r.begin { // the next Read returns the error
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if u.next <= r.wanted.From {
			continue
		}
		if r.end == r.begin {
			r.begin, r.end = u.position, u.position
		}
		if u.first >= r.limit && u.magic == 2 || !r.fits(int(r.end-r.begin), int(u.size)) {
			r.isComplete = true
			return false, nil
		}
		if u.magic < 2 {
			w.position = u.position
			return r.end == r.begin, nil
		}
		isFirst := r.end == r.begin
		r.end = u.position + u.size
		r.next = u.next
		if isFirst && r.skipAhead(w) {
			r.isComplete = true
			return false, nil
		}
	}
}

// skipAhead adds the batches up to the last point of the index that belongs to the response,
// without looking at their headers. It returns true if little room is left after them. All of these
// batches have format 2, because the first and the next one have it: a topic's format only rises,
// and a topic that had it lowered has not had both changes within one response.
func (r *reader) skipAhead(w *walk) bool {
	far := r.begin + int64(r.wanted.MaxBytes)
	if far < r.end+2*pointDistance || w.end < r.end+2*pointDistance {
		return false
	}
	all, err := r.part.loadIndex(r.segment, r.file, w.end)
	if err != nil || len(all) == 0 {
		return false
	}
	to := all.findEnd(r.limit, far)
	if to.position <= r.end {
		return false
	}
	w.position = to.position
	u, err := w.step()
	w.position = to.position
	if err != nil || u.magic != 2 || u.first < r.next || u.first > to.offset {
		// Kafka's index is damaged, or the format changes.
		w.position = r.end
		return false
	}
	r.end = to.position
	r.next = u.first
	return far-r.end < pointDistance
}

// fits reports whether a batch may follow others of the given size.
func (r *reader) fits(before, size int) bool {
	return before+size <= r.wanted.MaxBytes || before == 0 && r.wanted.AtLeastOne
}

func (r *reader) copyBatches(to *record.Data) error {
	n := int(r.end - r.begin)
	b := buffer.Get(n)
	if _, err := r.file.ReadAt(b.B[:n], r.begin); err != nil {
		b.Release()
		return fmt.Errorf("%s: %w", r.part.path(r.segment.name(logSuffix)), err)
	}
	to.Pieces = append(to.Pieces[:0], record.Piece{Bytes: b.B[:n], N: n})
	to.Size = n
	to.Owner = b
	r.part.resumeLater(r.segment, r.next, r.end)
	return nil
}

// openFile closes a file when the records in it are sent.
type openFile struct {
	vfs.File
	name string
}

// Release implements record.Releaser.
func (f *openFile) Release() { f.Close() }

// Fail implements record.Failer.
func (f *openFile) Fail(err error) error { return fmt.Errorf("%s: %w", f.name, err) }

// resumeAt returns the position from which a walk finds the batch with an offset.
func (p *Part) resumeAt(s *segment, f vfs.File, size, offset int64) (int64, error) {
	p.mu.Lock()
	for _, x := range p.resumes {
		if x.segment == s && x.offset == offset {
			p.mu.Unlock()
			return x.position, nil
		}
	}
	p.mu.Unlock()
	return p.seek(s, f, size, offset)
}

// resumeLater notes that the next batch from an offset on is at a position. Consumers read on where
// they have stopped, which then needs no index.
func (p *Part) resumeLater(s *segment, offset, position int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resumes[p.next] = resume{offset: offset, position: position, segment: s}
	p.next = (p.next + 1) % len(p.resumes)
}

var _ remotelog.Part = (*Part)(nil)
