package wal

import (
	"encoding/binary"
	"fmt"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

// batchReader reads the whole batches of a data file, in order.
type batchReader struct {
	file       *readFile
	size       int64
	ioBytes    int // bytes read at a time, unless a batch is larger
	beforeRead func(n int) error

	// pos is the position of the next batch, and end is the end of its entry. They are equal
	// between entries.
	pos, end  int64
	window    *buffer.Buffer
	windowPos int64
	windowLen int
}

// nextBatch returns the next batch, which is valid until the next call. It must not be called at
// the end of the file.
func (r *batchReader) nextBatch() (record.Batch, error) {
	if r.pos == r.end {
		head, err := r.readBytes(r.pos, min(maxPrefix, r.size-r.pos))
		if err != nil {
			return nil, err
		}
		length, n := binary.Uvarint(head)
		if n <= 0 || length == 0 || length > uint64(r.size-r.pos-int64(n)) {
			return nil, fmt.Errorf("entry at %d has length %d: %w", r.pos, length, ErrCorrupt)
		}
		r.pos += int64(n)
		r.end = r.pos + int64(length)
	}
	if r.end-r.pos < record.HeaderSize {
		return nil, fmt.Errorf("%d stray bytes at %d: %w", r.end-r.pos, r.pos, ErrCorrupt)
	}
	head, err := r.readBytes(r.pos, record.HeaderSize)
	if err != nil {
		return nil, err
	}
	if err := checkHeader(head, r.end-r.pos, 0); err != nil {
		return nil, fmt.Errorf("at %d: %w", r.pos, err)
	}
	size := int64(record.Batch(head).Size())
	b, err := r.readBytes(r.pos, size)
	r.pos += size
	return b, err
}

// readBytes returns n bytes at pos. They must be within the file.
func (r *batchReader) readBytes(pos, n int64) ([]byte, error) {
	if pos+n > r.windowPos+int64(r.windowLen) {
		if err := r.moveWindow(pos, n); err != nil {
			return nil, err
		}
	}
	return r.window.B[pos-r.windowPos : pos-r.windowPos+n : pos-r.windowPos+n], nil
}

// moveWindow moves the window to pos and keeps the bytes that it already has. The window is larger
// than usual only while n requires it.
func (r *batchReader) moveWindow(pos, n int64) error {
	kept := r.window.B[min(pos-r.windowPos, int64(r.windowLen)):r.windowLen]
	old := r.window
	if want := max(int(n), r.ioBytes); n > int64(len(old.B)) ||
		len(old.B) > 2*r.ioBytes && want < len(old.B) {
		r.window = buffer.Get(want)
	}
	r.windowLen = copy(r.window.B, kept)
	r.windowPos = pos
	if r.window != old {
		old.Release()
	}
	got := int(min(int64(max(int(n), r.ioBytes)), r.size-pos)) - r.windowLen
	if got <= 0 {
		return nil
	}
	if err := r.beforeRead(got); err != nil {
		return err
	}
	if _, err := r.file.ReadAt(r.window.B[r.windowLen:r.windowLen+got],
		pos+int64(r.windowLen)); err != nil {
		return fmt.Errorf("at %d: %w", pos, readError(err))
	}
	r.windowLen += got
	return nil
}
