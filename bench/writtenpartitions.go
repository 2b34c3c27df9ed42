package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// perTopic is the number of partitions of each topic of writtenPartitions. Kafka creates at most
// 9,999 at once.
const perTopic = 1000

// writtenPartitions measures one record to each of 10,000 partitions and then of 100,000. Then it
// kills the broker, and asks for the end offset of every partition.
func (s *suite) writtenPartitions() error {
	return s.compareSizes("100,000 written partitions", 10_000,
		func(b *broker, n int) (result, error) {
			topics := numberedNames("written-%03d", max(1, n/perTopic))
			each := min(n, perTopic)
			for _, topic := range topics {
				if err := createTopic(b, topic, each); err != nil {
					return nil, err
				}
			}
			n = len(topics) * each
			c, err := measureCost(b)
			if err != nil {
				return nil, err
			}
			if err := writeEach(b, topics, each); err != nil {
				return nil, err
			}
			r, err := c.perItem(n)
			if err != nil {
				return nil, err
			}
			again, err := measureRestart(b, "ListOffsets", func() error {
				return awaitEnds(b, topics, each)
			})
			if err != nil {
				return nil, err
			}
			ms := again["first ListOffsets after kill -9 ms"]
			r["first ListOffsets after kill -9 us each"] = ms * 1000 / float64(n)
			return r, nil
		})
}

// writeEach produces a record to each partition.
func writeEach(b *broker, topics []string, partitions int) error {
	client, err := kgo.NewClient(append(b.options(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	for _, topic := range topics {
		records := make([]*kgo.Record, partitions)
		for p := range records {
			records[p] = &kgo.Record{Topic: topic, Partition: int32(p), Value: []byte("first")}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return fmt.Errorf("produce to %s: %w", topic, err)
		}
	}
	return nil
}

// awaitEnds waits until the broker returns the end offsets of all partitions.
func awaitEnds(b *broker, topics []string, partitions int) error {
	for _, topic := range topics {
		if err := awaitReady(b, topic, partitions); err != nil {
			return err
		}
	}
	return nil
}
