package messageset

import (
	"encoding/binary"
	"errors"
	"sync"

	"weir/protocol/record"
)

// ErrZstd is the error for batches that old clients cannot read, because no message format has
// zstd.
var ErrZstd = errors.New("message formats 0 and 1 do not support zstd")

// AppendMessages appends the records of a batch as messages of format 0 or 1. Headers are left out,
// and so are the markers of transactions. Without compression, the messages begin at the offset
// from: some clients rely on that. A compressed batch stays whole, unless all of its records are
// before that offset. The error is ErrZstd, or wraps protocol.ErrMalformed.
func AppendMessages(out []byte, b record.Batch, magic int8, from int64) ([]byte, error) {
	switch {
	case b.Control():
		return out, nil
	case b.Codec() == record.Zstd:
		return out, ErrZstd
	}
	w := writer{out: out, batch: b, magic: magic, last: -1}
	if b.Codec() == record.Uncompressed {
		err := w.appendRecords(from)
		return w.out, err
	}
	if magic > 0 {
		w.base = b.BaseOffset()
	}
	buffer := runs.Get().(*[]byte)
	defer runs.Put(buffer)
	w.out = (*buffer)[:0]
	err := w.appendRecords(0)
	if cap(w.out) <= maxKeptRun {
		*buffer = w.out
	}
	if err != nil || w.last < from {
		return out, err
	}
	return w.appendCompressed(out), nil
}

// runs has buffers for the messages of a batch before they are compressed.
var runs = sync.Pool{New: func() any { return new([]byte) }}

// maxKeptRun is the largest buffer that is used again.
const maxKeptRun = 4 << 20

// writer converts a batch.
type writer struct {
	out   []byte
	batch record.Batch
	magic int8
	base  int64 // the offsets in a compressed message of format 1 are relative to it
	last  int64 // the offset of the last record, or -1
}

// appendRecords appends each record from an offset on as a message.
func (w *writer) appendRecords(from int64) error {
	return record.RecordsFromClient(w.batch, 1<<30, func(r *record.Record) bool {
		if r.Offset < from {
			return true
		}
		w.last = r.Offset
		m := message{
			offset:     r.Offset - w.base,
			magic:      w.magic,
			attributes: w.timestampType(),
			timestamp:  r.Timestamp,
			key:        r.Key,
			value:      r.Value,
		}
		w.out = m.append(w.out)
		return true
	})
}

// appendCompressed appends a message whose value is the compressed run of messages in w.out.
func (w *writer) appendCompressed(out []byte) []byte {
	codec := w.batch.Codec()
	m := message{
		offset:     w.last,
		magic:      w.magic,
		attributes: byte(codec) | w.timestampType(),
		timestamp:  w.batch.MaxTimestamp(),
	}
	start := len(out)
	out = m.appendHeader(out)
	out = appendBytes(out, nil) // no key
	size := len(out)
	out = appendBytes(out, []byte{})
	value := len(out)
	out = codec.Compress(out, w.out, record.DefaultLevel)
	binary.BigEndian.PutUint32(out[size:], uint32(len(out)-value))
	if codec == record.LZ4 && w.magic == 0 {
		breakLZ4(out[value:])
	}
	finish(out[start:])
	return out
}

func (w *writer) timestampType() byte {
	if w.magic > 0 && w.batch.LogAppendTime() {
		return attributeLogAppendTime
	}
	return 0
}
