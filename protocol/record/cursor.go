package record

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"weir/protocol"
)

// Cursor reads the records of a batch in place. The zero value has no records.
type Cursor struct {
	Record // the current one, after Next has returned true

	batch   Batch  // at least its header
	current []byte // the body from the current record on
	rest    []byte // the body after it
	left    int32  // records in rest
	loaded  byte   // keeps the compiler from removing the loads of Prefetch
}

// Cursor returns a cursor before the first record of body, which is the batch's decompressed body.
func (b Batch) Cursor(body []byte) Cursor { return Cursor{batch: b, rest: body, left: b.Count()} }

// Next moves to the next record. Errors wrap ErrMalformed.
func (c *Cursor) Next() (ok bool, err error) {
	if c.left <= 0 {
		return false, nil
	}
	var raw rawRecord
	rest := raw.parse(c.rest)
	if rest == nil {
		return false, fmt.Errorf("%w: record %d of %d", protocol.ErrMalformed, c.batch.Count()-c.left, c.batch.Count())
	}
	c.current, c.rest, c.left = c.rest, rest, c.left-1
	c.Offset, c.Timestamp = c.batch.BaseOffset()+int64(raw.offsetDelta), c.batch.FirstTimestamp()+raw.timestampDelta
	if c.batch.LogAppendTime() {
		c.Timestamp = c.batch.MaxTimestamp()
	}
	c.Attributes, c.Key, c.Value, c.Headers, c.HeaderCount = raw.attributes, raw.key, raw.value, raw.headers, raw.headerCount
	return true, nil
}

// Unread returns the bytes of the records after the current one.
func (c *Cursor) Unread() int { return len(c.rest) }

// Prefetch loads the next n bytes into the CPU's cache. Next would wait for one line of them after the other.
func (c *Cursor) Prefetch(n int) {
	const cacheLine = 64
	var sum byte
	for i := 0; i < min(n, len(c.rest)); i += cacheLine {
		sum += c.rest[i]
	}
	c.loaded = sum
}

// Cut appends an uncompressed batch with the current record, and with the next ones while it has at most size bytes.
// The last of them becomes the current one. The batch has the original's CRC and last offset, so it serves only a Cursor.
func (c *Cursor) Cut(dst []byte, size int) []byte {
	from, count := c.current, uint32(1)
	for next := *c; ; count++ {
		if ok, _ := next.Next(); !ok || HeaderSize+len(from)-len(next.rest) > size { // the caller's Next gets the error
			break
		}
		*c = next
	}
	at := len(dst)
	dst = append(append(dst, c.batch[:HeaderSize]...), from[:len(from)-len(c.rest)]...)
	binary.BigEndian.PutUint32(dst[at+posLength:], uint32(len(dst)-at-lengthOverhead))
	binary.BigEndian.PutUint32(dst[at+posCount:], count)
	dst[at+posAttributes+1] &^= attrCodec
	return dst
}

// CompressCut appends a result of Cut in compressed form.
func CompressCut(dst []byte, cut Batch, codec Codec) []byte {
	at := len(dst)
	dst = codec.Compress(append(dst, cut[:HeaderSize]...), cut.Body(), DefaultLevel)
	binary.BigEndian.PutUint32(dst[at+posLength:], uint32(len(dst)-at-lengthOverhead))
	dst[at+posAttributes+1] |= byte(codec)
	return dst
}

// Truncated returns an uncompressed batch with the header's count of records, but none in its body. Its Cursor fails.
func (c *Cursor) Truncated() Batch {
	b := Batch(bytes.Clone(c.batch[:HeaderSize]))
	binary.BigEndian.PutUint32(b[posLength:], HeaderSize-lengthOverhead)
	b[posAttributes+1] &^= attrCodec
	return b
}
