package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	shareMembers = 8
	shareRecord  = 1024 // bytes
	shareBatch   = 16 << 10
	rejecting    = " with 1% rejected and 1% released"

	// Records in each run. Kafka is slower, and gets fewer: the figures are rates.
	shareRecords, kafkaShareRecords = 1_000_000, 300_000
)

// shareGroups measures a share group with eight members that read one partition, and what such a
// group costs ordinary clients.
func (s *suite) shareGroups() error {
	return s.withBrokers(func(brokers []*broker) error {
		for _, b := range brokers {
			if err := s.fillShareTopic(b, "shared", s.shareRecords(b)); err != nil {
				return fmt.Errorf("%s: %w", b.name, err)
			}
		}
		err := s.takeTurns(brokers, "8 share consumers, 1 KiB",
			func(b *broker, run int) (result, error) {
				r := result{}
				records := s.shareRecords(b)
				for _, suffix := range []string{"", rejecting} {
					g, err := newShareGroup(b, "shared", fmt.Sprintf("group-%d-%t", run, suffix != ""),
						records)
					if err != nil {
						return nil, err
					}
					g.mixed = suffix != ""
					g.wait = 50 // the last acknowledgements are confirmed after it
					members, err := g.join(shareMembers)
					if err != nil {
						return nil, err
					}
					m, err := beginMeasurement(b)
					if err != nil {
						return nil, err
					}
					if err := g.run(members); err != nil {
						return nil, err
					}
					seconds := time.Since(m.start).Seconds()
					cpu, err := b.cpu()
					if err != nil {
						return nil, err
					}
					r["records/s"+suffix] = float64(records) / seconds
					r["CPU s/million records"+suffix] = cpu.sub(m.cpu).total() / float64(records) * 1e6
				}
				return r, nil
			})
		if err != nil {
			return err
		}
		// Kafka has no part in this figure, which compares a broker with itself.
		brokers = slices.DeleteFunc(brokers, isKafka)
		return s.takeTurns(brokers, "ordinary clients beside a share group", s.besideShares)
	})
}

func isKafka(b *broker) bool { return b.name == "kafka" }

// shareRecords returns the number of records that a share group reads from b in each run.
func (s *suite) shareRecords(b *broker) int64 {
	if isKafka(b) {
		return int64(s.count(kafkaShareRecords))
	}
	return int64(s.count(shareRecords))
}

// fillShareTopic creates a topic with one partition and writes records in batches of the size that
// Kafka's producer uses by default.
func (s *suite) fillShareTopic(b *broker, topic string, records int64) error {
	if err := createTopic(b, topic, 1); err != nil {
		return err
	}
	if err := awaitReady(b, topic, 1); err != nil {
		return err
	}
	client, err := kgo.NewClient(append(b.options(), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchMaxBytes(shareBatch),
		kgo.MaxBufferedRecords(1<<16), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var failed error
	for i := range records {
		at := int(i) % (len(payload) / shareRecord) * shareRecord
		client.Produce(context.Background(), &kgo.Record{Value: payload[at : at+shareRecord]},
			func(_ *kgo.Record, err error) {
				if err != nil {
					failed = err // the client calls this function in one goroutine
				}
			})
	}
	if err := client.Flush(context.Background()); err != nil {
		return err
	}
	return failed
}

// besideShares measures ordinary clients alone, and then while a share group waits for records of
// another topic.
func (s *suite) besideShares(b *broker, run int) (result, error) {
	r := result{}
	if err := s.ordinaryLoad(b, fmt.Sprintf("alone-%d", run), " alone", r); err != nil {
		return nil, err
	}
	idle := fmt.Sprintf("idle-%d", run)
	if err := s.fillShareTopic(b, idle, 1); err != nil {
		return nil, err
	}
	g, err := newShareGroup(b, idle, idle, 2) // the second record never comes
	if err != nil {
		return nil, err
	}
	members, err := g.join(shareMembers)
	if err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- g.run(members) }()
	err = s.ordinaryLoad(b, fmt.Sprintf("beside-%d", run), "", r)
	g.finish()
	return r, errors.Join(err, <-ended)
}

func (s *suite) ordinaryLoad(b *broker, topic, suffix string, r result) error {
	produced, consumed, err := s.produceAndConsume(b, topic, s.bytes(gib), 1024)
	if err != nil {
		return err
	}
	r["produce CPU s/GiB"+suffix] = produced["CPU s/GiB"]
	r["consume CPU s/GiB"+suffix] = consumed["CPU s/GiB"]
	r["produce MB/s"+suffix] = produced["MB/s"]
	r["consume MB/s"+suffix] = consumed["MB/s"]
	return nil
}
