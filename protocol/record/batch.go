package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"weir/protocol"
)

// HeaderSize is the size of the header of a v2 batch, up to its first record.
const HeaderSize = 61

// Positions of the fields in a v2 batch.
const (
	posBaseOffset      = 0
	posLength          = 8
	posLeaderEpoch     = 12
	posMagic           = 16
	posCRC             = 17
	posAttributes      = 21
	posLastOffsetDelta = 23
	posFirstTimestamp  = 27
	posMaxTimestamp    = 35
	posProducerID      = 43
	posProducerEpoch   = 51
	posBaseSequence    = 53
	posCount           = 57
)

// lengthOverhead is the size of the base offset and the length field, which the length does not
// include.
const lengthOverhead = 12

// The bits of the attributes.
const (
	attrCodec         = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	attrDeleteHorizon = 0x40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is a v2 batch, or at least its header where a function accepts that. The accessors do not
// check the length; Next does.
type Batch []byte

func (b Batch) int32At(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
func (b Batch) int64At(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }

// BaseOffset returns the offset of the first record. It stays the same if compaction removes that
// record.
func (b Batch) BaseOffset() int64 { return b.int64At(posBaseOffset) }

// Size returns the size of the whole batch in bytes, according to its length field.
func (b Batch) Size() int { return int(b.int32At(posLength)) + lengthOverhead }

// LeaderEpoch returns the leader epoch in which the leader appended the batch, or -1.
func (b Batch) LeaderEpoch() int32 { return b.int32At(posLeaderEpoch) }

// Magic returns the version of the message format.
func (b Batch) Magic() int8 { return int8(b[posMagic]) }

// CRC returns the stored CRC-32C of everything from the attributes on.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[posCRC:]) }

// Attributes returns the attribute bits.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[posAttributes:])) }

// Codec returns the compression codec. The result may be invalid.
func (b Batch) Codec() Codec { return Codec(b[posAttributes+1] & attrCodec) }

// LogAppendTime reports whether the broker set MaxTimestamp, which then applies to all records
// (message.timestamp.type).
func (b Batch) LogAppendTime() bool { return b[posAttributes+1]&attrLogAppendTime != 0 }

// Transactional reports whether the records belong to a transaction.
func (b Batch) Transactional() bool { return b[posAttributes+1]&attrTransactional != 0 }

// Control reports whether the batch contains control records, such as transaction markers.
func (b Batch) Control() bool { return b[posAttributes+1]&attrControl != 0 }

// DeleteHorizonMs returns the time after which compaction may remove the tombstones and markers in
// the batch (KIP-534). ok is false if it is not set.
func (b Batch) DeleteHorizonMs() (ms int64, ok bool) {
	if b[posAttributes+1]&attrDeleteHorizon == 0 {
		return 0, false
	}
	return b.FirstTimestamp(), true
}

// LastOffsetDelta returns the last offset minus the base offset. It stays the same if compaction
// removes records.
func (b Batch) LastOffsetDelta() int32 { return b.int32At(posLastOffsetDelta) }

// LastOffset returns the last offset of the batch.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset returns the offset after the last offset of the batch.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// FirstTimestamp returns the base of the record timestamps, in milliseconds. It is the delete
// horizon if one is set.
func (b Batch) FirstTimestamp() int64 { return b.int64At(posFirstTimestamp) }

// MaxTimestamp returns the largest timestamp in milliseconds, or -1 if there is none.
func (b Batch) MaxTimestamp() int64 { return b.int64At(posMaxTimestamp) }

// ProducerID returns the id of the idempotent producer, or -1.
func (b Batch) ProducerID() int64 { return b.int64At(posProducerID) }

// ProducerEpoch returns the epoch of the producer id, or -1.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[posProducerEpoch:])) }

// BaseSequence returns the producer's sequence number of the first record, or -1.
func (b Batch) BaseSequence() int32 { return b.int32At(posBaseSequence) }

// LastSequence returns the sequence number of the last record, or -1. Sequence numbers wrap from
// the largest int32 to 0.
func (b Batch) LastSequence() int32 {
	if s := b.BaseSequence(); s != -1 {
		return AddSequence(s, b.LastOffsetDelta())
	}
	return -1
}

// AddSequence adds n to a sequence number. Sequence numbers wrap from the largest int32 to 0.
func AddSequence(seq, n int32) int32 {
	if seq > math.MaxInt32-n {
		return n - (math.MaxInt32 - seq) - 1
	}
	return seq + n
}

// Count returns the number of records.
func (b Batch) Count() int32 { return b.int32At(posCount) }

// Body returns the records, which are compressed with Codec. b must be a whole batch.
func (b Batch) Body() []byte { return b[HeaderSize:] }

// CheckCRC reports whether the stored CRC-32C is correct. b must be a whole batch.
func (b Batch) CheckCRC() bool { return b.CRC() == crc32.Checksum(b[posAttributes:], castagnoli) }

// SetBaseOffset sets the base offset. The CRC does not cover it.
func (b Batch) SetBaseOffset(offset int64) {
	binary.BigEndian.PutUint64(b[posBaseOffset:], uint64(offset))
}

// SetLastOffsetDelta sets the distance from the base offset to the last one. Call SetCRC after it.
func (b Batch) SetLastOffsetDelta(delta int32) {
	binary.BigEndian.PutUint32(b[posLastOffsetDelta:], uint32(delta))
}

// SetLeaderEpoch sets the leader epoch. The CRC does not cover it.
func (b Batch) SetLeaderEpoch(epoch int32) {
	binary.BigEndian.PutUint32(b[posLeaderEpoch:], uint32(epoch))
}

// SetAppendTime sets the timestamp of all records to ms and updates the CRC. b must be a whole
// batch.
func (b Batch) SetAppendTime(ms int64) {
	if b.LogAppendTime() && b.MaxTimestamp() == ms {
		return
	}
	b[posAttributes+1] |= attrLogAppendTime
	b.storeMaxTimestamp(ms)
}

// SetMaxTimestamp sets the largest timestamp of a batch with timestamps of the producer. It updates
// the CRC if anything has changed. b must be a whole batch.
func (b Batch) SetMaxTimestamp(ms int64) {
	if !b.LogAppendTime() && b.MaxTimestamp() == ms {
		return
	}
	b[posAttributes+1] &^= attrLogAppendTime
	b.storeMaxTimestamp(ms)
}

// storeMaxTimestamp sets the largest timestamp and the CRC. Like Kafka, it clears the unused upper
// attribute byte.
func (b Batch) storeMaxTimestamp(ms int64) {
	b[posAttributes] = 0
	b[posAttributes+1] &^= 0x80
	binary.BigEndian.PutUint64(b[posMaxTimestamp:], uint64(ms))
	b.SetCRC()
}

// SetProducer replaces the producer id and epoch and updates the CRC. b must be a whole batch.
func (b Batch) SetProducer(id int64, epoch int16) {
	binary.BigEndian.PutUint64(b[posProducerID:], uint64(id))
	binary.BigEndian.PutUint16(b[posProducerEpoch:], uint16(epoch))
	b.SetCRC()
}

// SetSequence makes the batch one of an idempotent producer, outside of a transaction, and updates
// the CRC. b must be a whole batch.
func (b Batch) SetSequence(id int64, epoch int16, sequence int32) {
	b[posAttributes+1] &^= attrTransactional
	binary.BigEndian.PutUint32(b[posBaseSequence:], uint32(sequence))
	b.SetProducer(id, epoch)
}

// ClearTransactional takes the batch out of its transaction and updates the CRC. b must be a whole
// batch.
func (b Batch) ClearTransactional() {
	b[posAttributes+1] &^= attrTransactional
	b.SetCRC()
}

// SetCRC updates the CRC-32C. b must be a whole batch.
func (b Batch) SetCRC() {
	binary.BigEndian.PutUint32(b[posCRC:], crc32.Checksum(b[posAttributes:], castagnoli))
}

// Next splits the first batch off a run of whole batches. It checks the size, the magic, and that
// the offsets are neither negative nor overflow, but not the CRC or the records. Errors wrap
// ErrMalformed.
func Next(run []byte) (b Batch, rest []byte, err error) {
	if len(run) < HeaderSize {
		return nil, nil, fmt.Errorf("%w: batch header of %d bytes", protocol.ErrMalformed, len(run))
	}
	b = Batch(run)
	if n := b.int32At(posLength); n < HeaderSize-lengthOverhead ||
		int64(n)+lengthOverhead > int64(len(run)) {
		return nil, nil, fmt.Errorf("%w: batch of length %d in %d bytes", protocol.ErrMalformed, n,
			len(run))
	}
	if m := b.Magic(); m != 2 {
		return nil, nil, fmt.Errorf("%w: batch of magic %d", protocol.ErrMalformed, m)
	}
	if base, d := b.BaseOffset(), b.LastOffsetDelta(); base < 0 || d < 0 ||
		base > math.MaxInt64-1-int64(d) {
		return nil, nil, fmt.Errorf("%w: batch at offset %d with last offset delta %d",
			protocol.ErrMalformed, base, d)
	}
	n := b.Size()
	return b[:n:n], run[n:], nil
}

// Assign gives consecutive offsets from base and the leader epoch to a run of whole batches that
// Validate has accepted. It changes them in place and returns the offset after the last one.
func Assign(recs []byte, base int64, leaderEpoch int32) (next int64) {
	for len(recs) >= HeaderSize {
		b := Batch(recs)
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(leaderEpoch)
		base = b.NextOffset()
		recs = recs[b.Size():]
	}
	return base
}
