package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"weir/protocol"
)

// Filter removes records from batches, as log compaction does (MemoryRecords.filterTo in Kafka).
// The zero value is ready to use. Filter reuses its buffers and is not safe for concurrent use.
type Filter struct {
	keep []bool
	body []byte
}

// Rewrite tells which records of a batch to keep, and what to do with an empty batch.
type Rewrite struct {
	// Keep reports whether to keep a record. It is called for each record in order, before
	// anything is written.
	Keep func(r *Record) bool
	// Empty keeps the header of a batch that loses all its records. This preserves its offsets
	// and the producer's last sequence number.
	Empty bool
	// Placeholder keeps only the offsets and the leader epoch of a batch that loses all its
	// records. Nothing else can be derived from such a header: it has no producer, no
	// transaction and no timestamp. If Empty is set too, Placeholder has no effect.
	Placeholder bool
	// HorizonMs is the delete horizon (KIP-534). It is set on a batch that has none if the
	// batch keeps a tombstone, or if Horizon is set and the batch keeps any record.
	HorizonMs int64
	Horizon   bool
}

// Kept is the result of Append.
type Kept struct {
	Records, Dropped int
	Changed          bool // the bytes of the batch have changed
}

// Append appends the remaining records of a whole batch to dst, which may be none. The base offset,
// last offset, leader epoch, producer, sequence number and codec stay the same. Errors wrap
// ErrMalformed, and dst is then returned unchanged. dst may be b[:0] if b has records.
func (f *Filter) Append(dst []byte, b Batch, w *Rewrite) ([]byte, Kept, error) {
	body, buf, err := openBody(b, maxIterate)
	if err != nil {
		return dst, Kept{}, err
	}
	defer buf.close()
	kept, tombstone, err := f.chooseRecords(b, body, w)
	if err != nil {
		return dst, Kept{}, err
	}
	_, has := b.DeleteHorizonMs()
	set := !has && (tombstone || w.Horizon)
	switch {
	case kept.Records == 0 && !w.Empty && !w.Placeholder:
		kept.Changed = true
		return dst, kept, nil
	case kept.Records == 0:
		at := len(dst)
		dst = appendEmpty(dst, b, !w.Empty)
		kept.Changed = !bytes.Equal(dst[at:], b)
		return dst, kept, nil
	case kept.Dropped == 0 && !set:
		return append(dst, b...), kept, nil
	}
	kept.Changed = true
	return f.rewriteBatch(dst, b, body, w, set || has, set), kept, nil
}

// chooseRecords calls Keep for each record.
func (f *Filter) chooseRecords(
	b Batch, body []byte, w *Rewrite,
) (kept Kept, tombstone bool, err error) {
	f.keep = f.keep[:0]
	var raw rawRecord
	var rec Record
	base := b.BaseOffset()
	first := b.FirstTimestamp()
	appendTime := b.LogAppendTime()
	for n := b.Count(); n > 0; n-- {
		if body = raw.parse(body); body == nil {
			return kept, false, fmt.Errorf("%w: record %d of %d", protocol.ErrMalformed,
				b.Count()-n, b.Count())
		}
		rec = Record{
			Offset:      base + int64(raw.offsetDelta),
			Timestamp:   first + raw.timestampDelta,
			Attributes:  raw.attributes,
			Key:         raw.key,
			Value:       raw.value,
			Headers:     raw.headers,
			HeaderCount: raw.headerCount,
		}
		if appendTime {
			rec.Timestamp = b.MaxTimestamp()
		}
		keep := w.Keep(&rec)
		f.keep = append(f.keep, keep)
		if keep {
			kept.Records++
			tombstone = tombstone || raw.value == nil
		} else {
			kept.Dropped++
		}
	}
	return kept, tombstone, nil
}

// rewriteBatch appends the batch with the records that chooseRecords has kept. If the batch has a
// delete horizon, the horizon becomes the base of the timestamps.
func (f *Filter) rewriteBatch(
	dst []byte, b Batch, body []byte, w *Rewrite, horizon, set bool,
) []byte {
	first := b.FirstTimestamp()
	latest := int64(math.MinInt64)
	if set {
		first = w.HorizonMs
	}
	f.body = f.body[:0]
	var raw rawRecord
	count := 0
	from := b.FirstTimestamp()
	for _, keep := range f.keep {
		body = raw.parse(body)
		if !keep {
			continue
		}
		ts := from + raw.timestampDelta
		if b.LogAppendTime() {
			ts = b.MaxTimestamp()
		}
		if count == 0 && !horizon {
			first = ts
		}
		latest = max(latest, ts)
		raw.timestampDelta = ts - first
		f.body = raw.append(f.body)
		count++
	}
	at := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	dst = b.Codec().Compress(dst, f.body, DefaultLevel)
	h := Batch(dst[at:])
	binary.BigEndian.PutUint32(h[posLength:], uint32(len(h)-lengthOverhead))
	h[posAttributes] = 0
	if horizon {
		h[posAttributes+1] |= attrDeleteHorizon
	}
	binary.BigEndian.PutUint64(h[posFirstTimestamp:], uint64(first))
	binary.BigEndian.PutUint64(h[posMaxTimestamp:], uint64(latest))
	binary.BigEndian.PutUint32(h[posCount:], uint32(count))
	h.SetCRC()
	if cap(f.body) > 2*smallBody {
		f.body = nil
	}
	return dst
}

// appendEmpty appends the header of b without its records (DefaultRecordBatch.writeEmptyHeader in
// Kafka). A placeholder keeps only the offsets and the leader epoch.
func appendEmpty(dst []byte, b Batch, placeholder bool) []byte {
	at := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	h := Batch(dst[at:])
	binary.BigEndian.PutUint32(h[posLength:], uint32(HeaderSize-lengthOverhead))
	h[posAttributes] = 0
	h[posAttributes+1] &= attrLogAppendTime | attrTransactional | attrControl
	binary.BigEndian.PutUint64(h[posFirstTimestamp:], ^uint64(0)) // -1
	binary.BigEndian.PutUint32(h[posCount:], 0)
	if placeholder {
		h[posAttributes+1] = 0
		for i := posMaxTimestamp; i < posCount; i++ {
			h[i] = 0xff // -1: timestamp, producer id and epoch, sequence number
		}
	}
	h.SetCRC()
	return dst
}
