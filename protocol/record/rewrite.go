package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"weir/protocol"
)

// ErrOmit makes AppendRewritten omit a record, as compaction does. A batch that loses all its records
// keeps its header, from which consumers learn the next offset.
var ErrOmit = errors.New("the record is omitted")

// AppendRewritten appends a copy of a whole batch to dst. change may set the Key, the Value, the
// Headers and the HeaderCount of each record, and reports whether it did. Everything else stays the
// same: offsets, timestamps, the producer and the codec. If no record changes, the copy has the
// same bytes.
//
// AppendRewritten waits if too many batches are being decompressed. So change must not wait, and
// must not decompress other batches. The error is that of change, is ErrTooLarge if the records
// take more than limit bytes, or wraps ErrMalformed. dst is then returned unchanged.
func AppendRewritten(
	dst []byte, b Batch, limit int, change func(*Record) (changed bool, err error),
) ([]byte, error) {
	body, buf, err := openBodyGated(b, limit)
	if err != nil {
		return dst, err
	}
	defer buf.close()
	at := len(dst)
	out := append(slices.Grow(dst, len(b)), b[:HeaderSize]...)
	var done changes
	if b.Codec() == Uncompressed {
		out, done, err = appendChanged(out, b, body, change)
	} else {
		out, done, err = appendCompressed(out, b, body, buf, change)
	}
	switch {
	case err != nil:
		return dst, err
	case !done.any:
		return append(out[:at], b...), nil
	case done.kept == 0:
		return appendEmpty(out[:at], b, false), nil
	}
	h := Batch(out[at:])
	binary.BigEndian.PutUint32(h[posCount:], uint32(done.kept))
	binary.BigEndian.PutUint32(h[posLength:], uint32(len(h)-lengthOverhead))
	h.SetCRC()
	return out, nil
}

// changes is what has happened to the records of a batch.
type changes struct {
	any  bool
	kept int // records
}

// appendCompressed appends the compressed records of a batch, if change leaves them changed.
func appendCompressed(
	out []byte, b Batch, records []byte, buf *body, change func(*Record) (bool, error),
) (all []byte, done changes, err error) {
	// Most changes keep about the same size. A buffer that grows would leave much garbage.
	plain := slices.Grow(buf.rewritten[:0], len(records)+len(records)/16)
	plain, done, err = appendChanged(plain, b, records, change)
	buf.rewritten = plain
	if err != nil || !done.any {
		return out, done, err
	}
	// The fastest levels of zstd and gzip would save a proxy a third of its CPU time, but enlarge both
	// encrypted and plain batches, most of all with small values.
	return b.Codec().Compress(out, plain, DefaultLevel), done, nil
}

// appendChanged appends the records of a batch, as change leaves them.
func appendChanged(
	out []byte, b Batch, body []byte, change func(*Record) (bool, error),
) (all []byte, done changes, err error) {
	var raw rawRecord
	var rec Record
	for i := range b.Count() {
		if body = raw.parse(body); body == nil {
			return out, done, fmt.Errorf("%w: record %d of %d", protocol.ErrMalformed, i, b.Count())
		}
		rec = Record{
			Offset:      b.BaseOffset() + int64(raw.offsetDelta),
			Timestamp:   b.FirstTimestamp() + raw.timestampDelta,
			Attributes:  raw.attributes,
			Key:         raw.key,
			Value:       raw.value,
			Headers:     raw.headers,
			HeaderCount: raw.headerCount,
		}
		if b.LogAppendTime() {
			rec.Timestamp = b.MaxTimestamp()
		}
		changed, err := change(&rec)
		if err != nil {
			if !errors.Is(err, ErrOmit) {
				return out, done, err
			}
			done.any = true
			continue
		}
		done.any = done.any || changed
		done.kept++
		raw.key = rec.Key
		raw.value = rec.Value
		raw.headers = rec.Headers
		raw.headerCount = rec.HeaderCount
		out = raw.append(out)
	}
	return out, done, nil
}

// AddHeader adds a header behind the others. A nil value means null.
func (r *Record) AddHeader(key string, value []byte) {
	headers := r.Headers[:len(r.Headers):len(r.Headers)] // the bytes behind belong to the batch
	r.Headers = AppendHeader(headers, key, value)
	r.HeaderCount++
}

// AppendHeader appends an encoded header to those of a record. A nil value means null.
func AppendHeader[K string | []byte](headers []byte, key K, value []byte) []byte {
	headers = binary.AppendVarint(headers, int64(len(key)))
	headers = append(headers, key...)
	return appendBytes(headers, value)
}
