package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// codecs lists the compression types of a producer. Compression costs the client more than the
// broker, and gzip by far the most, so the loads differ in size.
var codecs = []struct {
	name  string
	codec kgo.CompressionCodec
	bytes int64 // before compression
}{
	{"lz4", kgo.Lz4Compression(), gib / 2},
	{"zstd", kgo.ZstdCompression(), gib / 2},
	{"snappy", kgo.SnappyCompression(), gib / 2},
	{"gzip", kgo.GzipCompression(), gib / 8},
}

// compressed measures producing and consuming compressed batches at full speed. Both brokers
// decompress each batch that is produced, to validate its records. Consumers get the batch as it
// is. The figures count bytes before compression.
func (s *suite) compressed() error {
	return s.withBrokers(func(brokers []*broker) error {
		for _, c := range codecs {
			err := takeLoadTurns(s, brokers, c.name, c.name+", ", s.bytes(c.bytes),
				kgo.ProducerBatchCompression(c.codec))
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		return nil
	})
}

// takeLoadTurns sends records of 1 KiB through one broker after the other: first two warm-ups,
// which do not count, and then s.runs times. The names of the works begin with prefix.
func takeLoadTurns(
	s *suite, brokers []*broker, topic, prefix string, bytes int64, opts ...kgo.Opt,
) error {
	for run := range s.runs + 2 {
		for _, b := range orderOfRun(brokers, run) {
			produced, consumed, err := s.produceAndConsume(b, fmt.Sprintf("%s-%d", topic, run),
				bytes, 1024,
				opts...)
			if err != nil {
				return err
			}
			if run > 1 {
				s.addResult(prefix+"produce 1 KiB", b.name, produced)
				s.addResult(prefix+"consume 1 KiB", b.name, consumed)
			}
		}
	}
	return nil
}
