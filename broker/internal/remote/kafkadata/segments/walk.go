package segments

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// Sizes and positions in messages of format 0 and 1. The offset, the size and the format are where
// they are in a batch.
const (
	overhead     = 12 // the offset and the size, which the size does not include
	posMagic     = 16
	minMessage   = overhead + 14
	posTimestamp = 18 // in format 1
	messageHead  = posTimestamp + 8
)

const (
	// manyBatches is how much a walk reads at once while batches are small.
	manyBatches = 32 << 10
	// largeBatch is the size from which the walk reads only the header of the next batch.
	largeBatch = 8 << 10
	// checkedBytes is how much a walk reads at once that checks all batches.
	checkedBytes = 1 << 20
)

// unit is a batch, or a message of format 0 or 1.
type unit struct {
	position, size int64
	magic          int8
	// first is the offset of the first record. Of a message that contains others it is that of the
	// last one.
	first, next int64
	newestMs    int64        // the largest timestamp, or -1
	batch       record.Batch // its header; nil for a message
}

// walk goes through the batches and messages of a segment, and reads little more than their
// headers.
type walk struct {
	file     vfs.File
	name     string
	position int64 // of the next unit
	end      int64
	limit    int64 // the offset at which the walk ends
	window   int   // how much to read at once
	buffer   []byte
	bufferAt int64 // the position of buffer
}

func (p *Part) newWalk(s *segment, f vfs.File, from, end int64) *walk {
	if s.base >= p.limit {
		end = from
	}
	return &walk{
		limit:    p.limit,
		file:     f,
		name:     p.path(s.name(logSuffix)),
		position: from,
		end:      end,
		window:   record.HeaderSize,
	}
}

// load returns size bytes at a position, and what else is in the buffer after them.
func (w *walk) load(position int64, size int) ([]byte, error) {
	if at := position - w.bufferAt; at >= 0 && at+int64(size) <= int64(len(w.buffer)) {
		return w.buffer[at:], nil
	}
	n := int(min(int64(max(size, w.window)), w.end-position))
	if cap(w.buffer) < n {
		w.buffer = make([]byte, n)
	}
	w.buffer = w.buffer[:n]
	w.bufferAt = position
	if got, err := w.file.ReadAt(w.buffer, position); got < n {
		w.buffer = w.buffer[:0]
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("%s at %d: %w", w.name, position, err)
	}
	return w.buffer, nil
}

// step returns the next batch or message. The error is io.EOF at the end, and wraps
// protocol.ErrMalformed if there is neither. u.batch is valid until the next call.
func (w *walk) step() (u unit, err error) {
	left := w.end - w.position
	if left <= 0 {
		return u, io.EOF
	}
	if left < minMessage {
		return u, w.damaged("%d bytes are left", left)
	}
	head, err := w.load(w.position, int(min(left, record.HeaderSize)))
	if err != nil {
		return u, err
	}
	u.position = w.position
	u.size = overhead + int64(int32(binary.BigEndian.Uint32(head[8:])))
	u.magic = int8(head[posMagic])
	u.first = int64(binary.BigEndian.Uint64(head))
	u.next = u.first + 1
	u.newestMs = -1
	switch {
	case u.size < minMessage || u.size > left || u.first < 0 || u.first == math.MaxInt64:
		return u, w.damaged("a batch of %d bytes in %d, offset %d", u.size, left, u.first)
	case u.magic == 2 && left >= record.HeaderSize:
		u.batch = record.Batch(head[:min(record.HeaderSize, len(head))])
		if u.size < record.HeaderSize || u.batch.LastOffsetDelta() < 0 || u.batch.LastOffset() < 0 ||
			u.batch.LastOffset() == math.MaxInt64 {
			return u, w.damaged("a batch of %d bytes", u.size)
		}
		u.next = u.batch.NextOffset()
		if u.batch.Count() > 0 {
			u.newestMs = u.batch.MaxTimestamp()
		}
	case u.magic == 1 && u.size >= messageHead:
		u.newestMs = int64(binary.BigEndian.Uint64(head[posTimestamp:]))
	case u.magic != 0:
		return u, w.damaged("format %d", u.magic)
	}
	if u.first >= w.limit {
		w.end = w.position
		return u, io.EOF
	}
	w.position += u.size
	if u.next >= w.limit {
		w.end = w.position
	}
	if w.window < checkedBytes {
		w.window = record.HeaderSize
		if u.size < largeBatch {
			w.window = manyBatches
		}
	}
	return u, nil
}

func (w *walk) damaged(format string, values ...any) error {
	return fmt.Errorf("%s is corrupt at byte %d: %s: %w", w.name, w.position,
		fmt.Sprintf(format, values...), protocol.ErrMalformed)
}

// check reads all of a unit, and returns whether its checksum is correct. The data is valid until
// the next call.
func (w *walk) check(u *unit) (data []byte, ok bool, err error) {
	data, err = w.load(u.position, int(u.size))
	if err != nil {
		return nil, false, err
	}
	data = data[:u.size]
	if u.magic == 2 {
		return data, record.Batch(data).CheckCRC(), nil
	}
	return data, crc32.ChecksumIEEE(data[posMagic:]) == binary.BigEndian.Uint32(data[overhead:]), nil
}
