package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var codecs = []struct {
	name  string
	codec kgo.CompressionCodec
}{
	{"lz4", kgo.Lz4Compression()},
	{"zstd", kgo.ZstdCompression()},
	{"snappy", kgo.SnappyCompression()},
	{"gzip", kgo.GzipCompression()},
}

func jsonWork(codec string) string { return codec + ", produce JSON" }

func jsonFigures() (all []figure) {
	for _, c := range codecs {
		all = append(all, figure{work: jsonWork(c.name), name: steadyCPU, quantile: 0.5, ratio: 1})
	}
	return all
}

func jsonRows() (all []row) {
	for _, c := range codecs {
		all = append(all, row{"CPU time to produce with " + c.name, jsonWork(c.name), steadyCPU, "µs/record"})
	}
	return all
}

// orderItems makes an order about 450 B.
const orderItems = 6

// orders returns n JSON records with up to maxItems items, which compress to a third or a quarter.
func orders(n int, seed uint64, maxItems int) []kmsg.Record {
	rng := rand.New(rand.NewPCG(seed, 1))
	word := func() []byte { return payload[8*rng.IntN(400):][:8] }
	records := make([]kmsg.Record, n)
	for i := range records {
		v := fmt.Appendf(nil, `{"order_id":"%016x%016x","created_at":"2026-11-03T10:%02d:%02d.%03dZ","status":%q,`+
			`"customer":{"id":%d,"email":"%s@example.com","city":"%s"},"items":[`, rng.Uint64(), rng.Uint64(),
			i/60%60, i%60, rng.IntN(1000), []string{"PLACED", "PAID", "SHIPPED"}[rng.IntN(3)], rng.IntN(1e6), word(), word())
		for range 1 + rng.IntN(maxItems) {
			v = fmt.Appendf(v, `{"sku":"SKU-%05d","name":"%s %s","quantity":%d,"price":%.2f},`,
				rng.IntN(5000), word(), word(), 1+rng.IntN(4), 200*rng.Float64())
		}
		records[i] = kmsg.Record{Key: fmt.Appendf(nil, "order-%d", i), Value: append(v[:len(v)-1], "]}"...)}
	}
	return records
}

// compressedJSON measures how brokers validate and store compressed batches. They are compressed
// once, because that costs a client far more than the broker's work.
func (s *suite) compressedJSON() error {
	const partitions, perBatch = 6, 100
	return s.withBrokers(func(brokers []*broker) error {
		for _, c := range codecs {
			compressor, err := kgo.DefaultCompressor(c.codec)
			if err != nil {
				return err
			}
			l := backlog{c.name, partitions, s.count(2500), encodeBatch(time.Now(), orders(perBatch, 1, orderItems), compressor)}
			frame := formatProduce(l.topic, partitions, l.batch)
			for _, b := range brokers {
				if err := errors.Join(l.create(b), s.warmUp(b, frame)); err != nil {
					return err
				}
			}
			err = s.takeTurns(brokers, jsonWork(c.name), func(b *broker, _ int) (result, error) {
				if err := pretouch(s.dir, 2*l.bytes()); err != nil {
					return nil, err
				}
				r, err := measureClients(b, 4, len(frame), func(c *cheapClient) (err error) {
					for i := 0; i < max(1, l.batches/4) && err == nil; i++ {
						err = c.produce(frame)
					}
					return err
				})
				return result{steadyCPU: r["CPU s/GiB"] / gib * float64(len(frame)) / (partitions * perBatch) * 1e6}, err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		return nil
	})
}

// warmUp repeats a Produce request until Kafka's JVM has had the time to compile its code for it.
func (s *suite) warmUp(b *broker, frame []byte) error {
	if b.name != "kafka" {
		return nil
	}
	more := s.during(20)
	_, err := measureClients(b, 1, len(frame), func(c *cheapClient) (err error) {
		for err == nil && more() {
			err = c.produce(frame)
		}
		return err
	})
	return err
}
