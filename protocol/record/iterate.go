package record

import (
	"fmt"
	"math"

	"weir/protocol"
)

// Record is a record of a batch. Its slices are valid only during the call that passes it.
type Record struct {
	Offset      int64
	Timestamp   int64 // in milliseconds; the timestamp of the batch if it has LogAppendTime
	Attributes  int8  // not used by Kafka
	Key, Value  []byte
	Headers     []byte // the encoded headers, without their count
	HeaderCount int32
}

// EachHeader calls fn for each header in order until fn returns false. A nil value means null.
func (r *Record) EachHeader(fn func(key, value []byte) bool) {
	b := r.Headers
	for range r.HeaderCount {
		var key, value []byte
		var ok bool
		if key, b, ok = readBytes(b); !ok {
			return
		}
		if value, b, ok = readBytes(b); !ok || !fn(key, value) {
			return
		}
	}
}

// maxIterate bounds the decompressed size in Records, FindTimestamp and similar functions. No batch
// that was accepted is that large.
const maxIterate = 1 << 30

// Records calls fn for each record of a whole batch in order until fn returns false. It
// decompresses the batch if necessary. Errors wrap ErrMalformed; fn has then been called for the
// records before the error.
func Records(b Batch, fn func(*Record) bool) error { return RecordsWithin(b, maxIterate, fn) }

// RecordsWithin is like Records for a batch that was not accepted yet. The error is ErrTooLarge if
// the records take more than limit bytes, decompressed.
func RecordsWithin(b Batch, limit int, fn func(*Record) bool) error {
	body, buf, err := openBody(b, limit)
	if err != nil {
		return err
	}
	defer buf.close()
	return eachRecord(b, body, fn)
}

// RecordsFromClient is like RecordsWithin. It waits if too many batches are being decompressed, so
// that clients cannot make the process use much memory. fn must not decompress other batches.
func RecordsFromClient(b Batch, limit int, fn func(*Record) bool) error {
	body, buf, err := openBodyGated(b, limit)
	if err != nil {
		return err
	}
	defer buf.close()
	return eachRecord(b, body, fn)
}

// eachRecord calls fn for each record in the decompressed body of a batch.
func eachRecord(b Batch, body []byte, fn func(*Record) bool) error {
	c := b.Cursor(body) // it escapes, so as a loop variable it would be allocated for each record
	for {
		if ok, err := c.Next(); !ok || !fn(&c.Record) {
			return err
		}
	}
}

// FindTimestamp returns the first record at or after offset from with a timestamp of at least ms.
// If ms is the MaxTimestamp of the batch, this is the record that ListOffsets returns for timestamp
// -3. b must be a whole batch.
func FindTimestamp(b Batch, ms, from int64) (offset, timestamp int64, ok bool, err error) {
	if b.MaxTimestamp() < ms || b.LastOffset() < from {
		return -1, -1, false, nil
	}
	offset, timestamp = -1, -1
	err = RecordsFromClient(b, maxIterate, func(r *Record) bool {
		if r.Timestamp < ms || r.Offset < from {
			return true
		}
		offset = r.Offset
		timestamp = r.Timestamp
		ok = true
		return false
	})
	return offset, timestamp, ok, err
}

// rawRecord is a record as it is encoded, with values relative to the batch.
type rawRecord struct {
	attributes     int8
	timestampDelta int64
	offsetDelta    int32
	key, value     []byte // nil means null
	headers        []byte
	headerCount    int32
}

// parse parses the first record of b, including its headers, and returns the data after it. The
// result is nil if the record is malformed, and empty but not nil after the last record.
func (r *rawRecord) parse(b []byte) []byte {
	size, n := readVarint(b)
	if n <= 0 || size < 0 || int(size) > len(b)-n {
		return nil
	}
	end := n + int(size)
	rest := b[end:]
	if b = b[n:end:end]; len(b) == 0 {
		return nil
	}
	r.attributes = int8(b[0])
	b = b[1:]
	if r.timestampDelta, n = readVarlong(b); n <= 0 {
		return nil
	}
	b = b[n:]
	if r.offsetDelta, n = readVarint(b); n <= 0 {
		return nil
	}
	b = b[n:]
	var ok bool
	if r.key, b, ok = readBytes(b); !ok {
		return nil
	}
	if r.value, b, ok = readBytes(b); !ok {
		return nil
	}
	if r.headerCount, n = readVarint(b); n <= 0 || r.headerCount < 0 ||
		int(r.headerCount) > len(b)-n {
		return nil
	}
	b = b[n:]
	r.headers = b
	for i := r.headerCount; i > 0; i-- {
		var key []byte
		if key, b, ok = readBytes(b); !ok || key == nil {
			return nil
		}
		if _, b, ok = readBytes(b); !ok {
			return nil
		}
	}
	if len(b) != 0 {
		return nil
	}
	return rest
}

// readBytes reads a length and that many bytes. A negative length means null.
func readBytes(b []byte) (v, rest []byte, ok bool) {
	size, n := readVarint(b)
	if n <= 0 || int(size) > len(b)-n {
		return nil, nil, false
	}
	b = b[n:]
	if size < 0 {
		return nil, b, true
	}
	return b[:size:size], b[size:], true
}

// readVarint reads a zig-zag varint of 32 bits. n is 0 if there is none.
func readVarint(data []byte) (v int32, n int) {
	var u uint32
	for i, c := range data {
		if i == 4 && c > 0x0f {
			return 0, 0
		}
		u |= uint32(c&0x7f) << (7 * i)
		if c < 0x80 {
			return int32(u>>1) ^ -int32(u&1), i + 1
		}
	}
	return 0, 0
}

// readVarlong reads a zig-zag varint of 64 bits. n is 0 if there is none.
func readVarlong(data []byte) (v int64, n int) {
	var u uint64
	for i, c := range data {
		if i == 9 && c > 1 {
			return 0, 0
		}
		u |= uint64(c&0x7f) << (7 * i)
		if c < 0x80 {
			return int64(u>>1) ^ -int64(u&1), i + 1
		}
	}
	return 0, 0
}

// Check checks the sizes, CRCs and increasing offsets of batches that a follower fetched from its
// leader. It does not check the records, because the leader has done so. Errors wrap ErrMalformed.
func Check(recs []byte) (Set, error) {
	s := Set{Base: -1, MaxTimestamp: -1, MaxTimestampOffset: -1, LeaderEpoch: -1}
	for len(recs) > 0 {
		b, rest, err := Next(recs)
		if err != nil {
			return s, err
		}
		if !b.CheckCRC() {
			return s, fmt.Errorf("%w: batch at offset %d has a wrong CRC", protocol.ErrMalformed,
				b.BaseOffset())
		}
		if b.BaseOffset() < s.Next {
			return s, fmt.Errorf("%w: batch at offset %d after one that ends at %d",
				protocol.ErrMalformed, b.BaseOffset(), s.Next)
		}
		s.addBatch(b)
		recs = rest
	}
	return s, nil
}

// CheckPrefix is like Check, but accepts the intact batches before an invalid one, and returns
// them. It fails only if there are none, so the caller gets the error when it reads on.
func CheckPrefix(recs []byte) (intact []byte, s Set, err error) {
	if s, err = Check(recs); err == nil {
		return recs, s, nil
	}
	var last, end int // where the last intact batch begins and ends
	var next int64
	for {
		b, _, invalid := Next(recs[end:])
		if invalid != nil || !b.CheckCRC() {
			break
		}
		if b.BaseOffset() < next { // no CRC covers base offsets, so either batch may be damaged
			end = last
			break
		}
		last, end = end, end+len(b)
		next = b.NextOffset()
	}
	if end == 0 {
		return nil, s, err
	}
	s, err = Check(recs[:end])
	return recs[:end], s, err
}

// addBatch adds a batch to the set.
func (s *Set) addBatch(b Batch) {
	if s.Base < 0 {
		s.Base = b.BaseOffset()
	}
	s.Next = b.NextOffset()
	if t := b.MaxTimestamp(); t > s.MaxTimestamp && b.Count() > 0 {
		s.MaxTimestamp, s.MaxTimestampOffset = t, b.LastOffset()
	}
	s.LeaderEpoch = b.LeaderEpoch()
	if n := int64(s.Records) + int64(max(0, b.Count())); n <= math.MaxInt32 {
		s.Records = int32(n)
	}
}
