package record

import (
	"encoding/binary"
	"math"
)

// Head appends a copy of a batch that ends before the offset end and has only the records below it.
// Its compression, producer and timestamps stay as they are. b must be a whole batch with a base
// offset below end. The error is ErrTooLarge or wraps ErrMalformed.
func Head(dst []byte, b Batch, end int64) ([]byte, error) {
	body, buf, err := openBodyGated(b, maxIterate)
	if err != nil {
		return dst, err
	}
	defer buf.close()
	size := 0
	count := int32(0)
	newest := int64(math.MinInt64)
	var raw rawRecord
	err = eachRecord(b, body, func(r *Record) bool {
		if r.Offset >= end {
			return false
		}
		size = len(body) - len(raw.parse(body[size:]))
		count++
		newest = max(newest, r.Timestamp)
		return true
	})
	if err != nil {
		return dst, err
	}
	at := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	dst = b.Codec().Compress(dst, body[:size], DefaultLevel)
	h := Batch(dst[at:])
	binary.BigEndian.PutUint32(h[posLength:], uint32(len(h)-lengthOverhead))
	binary.BigEndian.PutUint32(h[posCount:], uint32(count))
	binary.BigEndian.PutUint32(h[posLastOffsetDelta:], uint32(end-1-b.BaseOffset()))
	if count > 0 && !b.LogAppendTime() {
		binary.BigEndian.PutUint64(h[posMaxTimestamp:], uint64(newest))
	}
	h.SetCRC()
	return dst, nil
}
