package commands

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

const (
	// maxBatch is kgo's default, which fits the default max.message.bytes of all Kafka versions.
	maxBatch = 1_000_012
	// maxRecord keeps a request below the default socket.request.max.bytes.
	maxRecord = 96 << 20
	// batchOverhead exceeds what a batch adds to the recordSize of its only record.
	batchOverhead = 512
)

// recordSize returns at least the encoded size of a record's key, value and headers.
func recordSize(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + 10 // two lengths
	}
	return size
}

// producerOptions translates compression.type and max.request.size. limit is the size of the largest
// batch to send; by default, the broker decides what is too large.
func producerOptions(p client.Properties, warnings io.Writer) (opts []kgo.Opt, limit int, err error) {
	codec, ok := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[strings.ToLower(cmp.Or(p["compression.type"], "lz4"))]
	if !ok {
		// The file can be a broker's, where "producer" is valid.
		fmt.Fprintf(warnings, "warning: compression.type must be none, gzip, snappy, lz4 or zstd, not %q: using lz4\n",
			p["compression.type"])
		codec = kgo.Lz4Compression()
	}
	limit, err = p.Int("max.request.size", maxRecord, batchOverhead)
	limit = min(limit, maxRecord)
	return []kgo.Opt{kgo.ProducerBatchCompression(codec, kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(min(limit, maxBatch)))}, limit, err
}

// warnIgnoredConfigs names the producer configs that would change what is written, or where.
func (s *Session) warnIgnoredConfigs() {
	for _, name := range []string{"acks", "partitioner", "partitioner.class", "partitioner.ignore.keys", "transactional.id"} {
		if value := s.settings[name]; !slices.Contains([]string{"", "all", "-1", "false", "murmur2_random"}, value) {
			s.warn("weir produce ignores %s=%s in %s", name, value, s.Config)
		}
	}
}
