package wal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"weir/protocol/record"
)

// Batches reads the batches of a data file without opening its log, for tools that look at files.
// Another process may write to the file at the same time.
type Batches struct {
	r        *bufio.Reader
	section  *io.SectionReader // the source of r; may be nil
	entries  bool
	pos      int64 // position in the file
	entryEnd int64 // of the entry
	buf      []byte
}

// NewBatches returns the batches of a data file. Without entries, the file has nothing but batches,
// as Kafka's segments do. If r is an io.SectionReader of a file, holes are skipped.
func NewBatches(r io.Reader, entries bool) *Batches {
	section, _ := r.(*io.SectionReader)
	return &Batches{section: section, r: bufio.NewReaderSize(r, scanWindow), entries: entries}
}

// Next returns the next batch and its position. The batch is valid until the next call. The error
// is io.EOF at the end, and wraps ErrCorrupt if the rest of the file is no batch.
func (d *Batches) Next() (pos int64, b record.Batch, err error) {
	if err := d.readEntryLength(); err != nil {
		return d.pos, nil, err
	}
	head, err := d.r.Peek(record.HeaderSize)
	if len(head) == 0 && errors.Is(err, io.EOF) {
		return d.pos, nil, io.EOF
	}
	if err != nil {
		return d.pos, nil, d.truncatedError(err)
	}
	size := int64(record.Batch(head).Size())
	if size < record.HeaderSize || d.entries && size > d.entryEnd-d.pos || size > maxBatch {
		return d.pos, nil, fmt.Errorf("batch of %d bytes at %d: %w", size, d.pos, ErrCorrupt)
	}
	if int64(cap(d.buf)) < size {
		d.buf = make([]byte, size)
	}
	d.buf = d.buf[:size]
	if _, err := io.ReadFull(d.r, d.buf); err != nil {
		return d.pos, nil, d.truncatedError(err)
	}
	b, _, err = record.Next(d.buf)
	if err != nil {
		return d.pos, nil, fmt.Errorf("at %d: %w: %w", d.pos, ErrCorrupt, err)
	}
	pos = d.pos
	d.pos += size
	return pos, b, nil
}

// maxBatch bounds the memory for a batch whose length is damaged.
const maxBatch = 1 << 30

// readEntryLength reads the length of the next entry, if there is one at this position. Zeros
// between entries stand for entries that compaction has removed.
func (d *Batches) readEntryLength() error {
	for d.entries && d.pos >= d.entryEnd {
		if d.section != nil && d.pos%scanWindow == 0 {
			if err := d.skipPadding(); err != nil {
				return err
			}
		}
		head, err := d.r.Peek(maxPrefix)
		if len(head) == 0 {
			return err
		}
		length, n := binary.Uvarint(head)
		if n <= 0 {
			return fmt.Errorf("entry at %d: %w", d.pos, ErrCorrupt)
		}
		if _, err := d.r.Discard(n); err != nil {
			return err
		}
		d.pos += int64(n)
		d.entryEnd = d.pos + int64(min(length, maxBatch))
	}
	return nil
}

// skipPadding moves past the zeros at the current position.
func (d *Batches) skipPadding() error {
	read, err := d.section.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	file, start, size := d.section.Outer()
	from := start + read - int64(d.r.Buffered())
	to, err := skipZeros(file, from, start+size)
	if err == nil && to > from {
		_, err = d.section.Seek(to-start, io.SeekStart)
		d.r.Reset(d.section)
		d.pos += to - from
	}
	return err
}

// truncatedError returns the error of a batch that the file does not contain completely.
func (d *Batches) truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the file ends in a batch at %d: %w", d.pos, ErrCorrupt)
	}
	return err
}

// IndexPoint is a point of the index of a data file.
type IndexPoint struct{ Offset, Position int64 }

// DecodeIndex reads the contents of the index (sidecar) of a data file.
func DecodeIndex(b []byte) ([]IndexPoint, error) {
	info, ok := decodeSidecarHead(b)
	if !ok {
		return nil, fmt.Errorf("head of an index: %w", ErrCorrupt)
	}
	points, ok := decodePoints(b[sidecarHead:], info)
	if !ok {
		return nil, fmt.Errorf("points of an index: %w", ErrCorrupt)
	}
	all := make([]IndexPoint, len(points))
	for i, p := range points {
		all[i] = IndexPoint{p.offset, p.pos}
	}
	return all, nil
}
