package fetch

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/protocol/record"
)

// cursor reads the records of a run whose offsets are in [begin, end).
type cursor struct {
	record.Cursor
	batch      record.Batch // the open one
	rest       []byte       // the batches after it
	begin, end int64        // begin follows the current record
	cached     int          // the value of Unread up to which the batch was prefetched
}

// prefetchSize is small enough for the lanes of a wide merge to share the cache.
const prefetchSize = 2 << 10

func newCursor(r run, end int64) cursor { return cursor{rest: r.data, begin: r.begin, end: end} }

// next moves to the next record of the open batch.
func (c *cursor) next() (ok bool, err error) {
	for {
		if c.Unread() <= c.cached {
			c.Prefetch(prefetchSize)
			c.cached = c.Unread() - prefetchSize
		}
		if ok, err = c.Next(); !ok || c.Offset >= c.end {
			return false, err
		}
		if c.Offset >= c.begin {
			c.begin = c.Offset + 1
			return true, nil
		}
	}
}

// open begins the next batch, which must exist. decompress is called only for a compressed one.
func (c *cursor) open(decompress func(record.Batch) ([]byte, error)) (err error) {
	size := record.Batch(c.rest).Size()
	c.batch, c.rest = c.rest[:size], c.rest[size:]
	c.begin = max(c.begin, c.batch.BaseOffset())
	body := c.batch.Body()
	if c.batch.Codec() != record.Uncompressed {
		body, err = decompress(c.batch)
	}
	c.Cursor, c.cached = c.batch.Cursor(body), len(body)
	return err
}

// copyTo sets all fields of r but the topic and partition to the current record. It reuses r's headers.
func (c *cursor) copyTo(r *kgo.Record) {
	r.Key, r.Value, r.Offset, r.Timestamp = c.Key, c.Value, c.Offset, time.UnixMilli(c.Timestamp)
	b := c.batch
	r.ProducerID, r.ProducerEpoch, r.LeaderEpoch = b.ProducerID(), b.ProducerEpoch(), b.LeaderEpoch()
	attrs := kgo.RecordAttrsOpts{Codec: kgo.CompressionCodecType(b.Codec()), Transactional: b.Transactional(), Control: b.Control()}
	if b.LogAppendTime() {
		attrs.TimestampType = 1
	}
	r.Attrs = kgo.NewRecordAttrs(attrs)
	previous := r.Headers
	r.Headers = r.Headers[:0]
	c.EachHeader(func(key, value []byte) bool {
		h := kgo.RecordHeader{Value: value}
		if i := len(r.Headers); i < len(previous) && previous[i].Key == string(key) { // most records repeat the names
			h.Key = previous[i].Key
		} else {
			h.Key = string(key)
		}
		r.Headers = append(r.Headers, h)
		return true
	})
}

// scratch is a buffer for decompression. Decoders grow their output in steps, so a batch that must last is copied
// out of it.
type scratch []byte

// maxScratch is the size from which a batch is too large to hold twice, or to keep a buffer for.
const maxScratch = 2 << 20

// decompress returns the body of a batch, which is valid until the next call.
func (s *scratch) decompress(b record.Batch) ([]byte, error) {
	body, err := b.Codec().Decompress((*s)[:0], b.Body(), math.MaxInt32)
	if *s = body; len(body) > maxScratch {
		*s = nil
	}
	return body, err
}

// keep returns a result of scratch.decompress in memory of its own, which is dst's if that suffices.
func keep(dst, body []byte) []byte {
	switch {
	case len(body) > maxScratch:
		return body
	case len(body) <= cap(dst):
		return append(dst[:0], body...)
	}
	return bytes.Clone(body)
}

// Detach copies a record. Otherwise, it would keep its whole batch or response in memory, or change after Stream.Take.
func Detach(r *kgo.Record) *kgo.Record {
	c := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp,
		Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)})
	}
	return c
}
