package workload

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CRCFrom is the position in a batch from which its CRC covers the bytes.
const CRCFrom = 21

const (
	batchPrefix = 12 // the base offset and the length
	batchHeader = 61

	codecMask         = 0x07
	transactionalFlag = 0x10
	controlFlag       = 0x20
)

var (
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	decompressor = kgo.DefaultDecompressor()
)

// Batch is an intact record batch.
type Batch struct {
	kmsg.RecordBatch
	records []kmsg.Record

	// ReadLog sets these fields.
	File     string
	Position int64
	Sealed   bool // the segment is not the log's last one
}

// BatchID is the same for the copies of a batch on all replicas.
type BatchID struct {
	offset     int64
	epoch, crc int32
}

// ID identifies the batch in its partition.
func (b *Batch) ID() BatchID { return BatchID{b.FirstOffset, b.PartitionLeaderEpoch, b.CRC} }

// Size returns the batch's size in bytes.
func (b *Batch) Size() int64 { return batchPrefix + int64(b.Length) }

// Next returns the offset after the batch.
func (b *Batch) Next() int64 { return b.FirstOffset + int64(b.LastOffsetDelta) + 1 }

// readBatch decodes the batch at the start of data. It returns io.ErrUnexpectedEOF for a partial one.
func readBatch(data []byte) (b Batch, err error) {
	if b.ReadFrom(data) != nil {
		return b, io.ErrUnexpectedEOF
	}
	if b.Size() < batchHeader || uint32(b.CRC) != crc32.Checksum(data[CRCFrom:b.Size()], castagnoli) {
		return b, errors.New("wrong CRC")
	}
	rest, err := decompressor.Decompress(b.Records, kgo.CompressionCodecType(b.Attributes&codecMask))
	for err == nil && len(rest) > 0 {
		n, size := binary.Varint(rest)
		var record kmsg.Record
		if size <= 0 || n < 0 || n > int64(len(rest)-size) || record.ReadFrom(rest[:size+int(n)]) != nil {
			return b, errors.New("invalid record")
		}
		b.records, rest = append(b.records, record), rest[size+int(n):]
	}
	return b, err
}
