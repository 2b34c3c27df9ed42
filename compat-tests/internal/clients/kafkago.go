package clients

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
)

type kafkaGo struct{}

func (kafkaGo) mechanism(to Target) sasl.Mechanism {
	if to.User == "" {
		return nil
	}
	return plain.Mechanism{Username: to.User, Password: to.Password}
}

func (k kafkaGo) producer(t testing.TB, to Target) (*Producer, error) {
	// A copy of the default transport, whose connections and metadata would outlive the test.
	transport := &kafka.Transport{Dial: kafka.DefaultTransport.(*kafka.Transport).Dial, SASL: k.mechanism(to), TLS: to.tls(t)}
	writer := &kafka.Writer{Addr: kafka.TCP(to.seeds()...), Transport: transport}
	send := func(ctx context.Context, topic string, records []Record) error {
		var all []kafka.Message
		for _, r := range records {
			all = append(all, kafka.Message{Topic: topic, Key: orNull(r.Key), Value: orNull(r.Value)})
		}
		return writer.WriteMessages(ctx, all...)
	}
	return &Producer{send: send, close: func() error {
		defer transport.CloseIdleConnections()
		return writer.Close()
	}}, nil
}

func (k kafkaGo) consumer(t testing.TB, to Target, group, topic string, c *Consumer) error {
	dialer := *kafka.DefaultDialer
	dialer.SASLMechanism, dialer.TLS = k.mechanism(to), to.tls(t)
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: to.seeds(), GroupID: group, Topic: topic, Dialer: &dialer})
	var mu sync.Mutex
	uncommitted := map[int]kafka.Message{} // the last one of each partition
	stop := c.poll(func(ctx context.Context) error {
		m, err := reader.FetchMessage(ctx)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			uncommitted[m.Partition] = m
			c.received(Record{string(m.Key), string(m.Value), int32(m.Partition), m.Offset})
		}
		return err
	})
	c.commit = func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		err := reader.CommitMessages(ctx, slices.Collect(maps.Values(uncommitted))...)
		if errors.Is(err, kafka.UnknownTopicOrPartition) { // the next call must not fail for the same partition
			maps.DeleteFunc(uncommitted, func(_ int, m kafka.Message) bool {
				return errors.Is(reader.CommitMessages(ctx, m), kafka.UnknownTopicOrPartition)
			})
		}
		if err == nil {
			clear(uncommitted)
		}
		return err
	}
	c.close = func() error {
		stop()
		return reader.Close()
	}
	return nil
}
