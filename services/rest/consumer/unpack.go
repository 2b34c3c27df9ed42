package consumer

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/protocol/record"
)

// recordSize is what the Kafka client needs for each record beside its data.
const recordSize = 256

// unpacker decompresses batches as far as there is memory for them. If an error of it is not about
// the first batch of a response, the Kafka client returns the records before it, and fetches the
// batch again.
type unpacker struct{ memory *httpmemory.Unpacked }

// Decompress implements kgo.Decompressor.
func (u unpacker) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	measure := func(out []byte) int { return len(out) + recordSize*countRecords(out) }
	out, err := u.memory.Unpack(u.memory.Largest(), record.ErrTooLarge, measure,
		func(dst []byte, most int) ([]byte, error) { return record.Codec(codec).Decompress(dst, src, most) })
	if errors.Is(err, record.ErrTooLarge) {
		err = kgo.ErrMaxDecompress
	}
	return out, err
}

// countRecords counts the records of a batch. Each begins with its length.
func countRecords(data []byte) (n int) {
	for len(data) > 0 {
		length, size := binary.Varint(data)
		if size <= 0 || length < 0 || length > int64(len(data)-size) {
			break // the Kafka client refuses the batch
		}
		data = data[size+int(length):]
		n++
	}
	return n
}
