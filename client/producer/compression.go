package producer

import (
	"bytes"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DefaultCompression replaces kgo's default of snappy. It is an empty list of codecs, which differs
// from an explicit compression.type=none. A later option overrides it.
func DefaultCompression() kgo.Opt { return kgo.ProducerBatchCompression() }

// Codec returns the codecs for a value of compression.type, as kgo.ProducerBatchCompression takes
// them. The empty string selects the default.
func Codec(name string) (codecs []kgo.CompressionCodec, ok bool) {
	codecs, ok = map[string][]kgo.CompressionCodec{
		"": nil, "none": {kgo.NoCompression()}, "gzip": {kgo.GzipCompression()},
		"snappy": {kgo.SnappyCompression()}, "lz4": {kgo.Lz4Compression()}, "zstd": {kgo.ZstdCompression()},
	}[strings.ToLower(name)]
	return codecs, ok
}

// HasDefaultCompression reports whether the user has left the choice of a client's codec to Weir.
func HasDefaultCompression(c *kgo.Client) bool {
	codecs, _ := c.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	return len(codecs) == 0 && c.OptValue(kgo.WithCompressor) == nil
}

// IsTooLarge reports whether a batch was rejected for its size, and therefore not written.
func IsTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// SmallRecord is the Size up to which a record is expected to fit any topic.
const SmallRecord = 1 << 10

// Size returns at least the encoded size of a record's key, value and headers.
func Size(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + 10 // two lengths
	}
	return size
}

// optionalGzip compresses only while it is enabled.
type optionalGzip struct {
	gzip    kgo.Compressor
	enabled atomic.Bool
}

// Compress implements kgo.Compressor.
func (o *optionalGzip) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if !o.enabled.Load() {
		return src, kgo.CodecNone
	}
	return o.gzip.Compress(dst, src, flags...)
}
