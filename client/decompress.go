package client

import (
	"bytes"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/protocol/record"
)

// decompressor is kgo's, except for zstd: kgo grows that result in small steps, which leaves several
// times the batch as garbage.
type decompressor struct{}

var (
	kgoDecompressor = sync.OnceValue(func() kgo.Decompressor { return kgo.DefaultDecompressor() })
	scratchBuffers  = sync.Pool{New: func() any { return new([]byte) }}
)

// Decompress implements kgo.Decompressor.
func (decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec != kgo.CodecZstd {
		return kgoDecompressor().Decompress(src, codec)
	}
	scratch := scratchBuffers.Get().(*[]byte)
	defer scratchBuffers.Put(scratch)
	out, err := record.Zstd.Decompress((*scratch)[:0], src, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	if len(out) > decodedBytes { // too large to hold twice
		*scratch = nil
		return out, nil
	}
	*scratch = out
	return bytes.Clone(out), nil
}
