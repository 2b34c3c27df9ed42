package roundtrip

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

const noRebalanceDelay = "group.initial.rebalance.delay.ms=0"

// Every client reads gzip. Those that need an optional package for snappy do not have it, and say so.
func TestOptionalCodecsAreAbsent(t *testing.T) {
	b := compat.Start(t, noRebalanceDelay)
	clients.Each(t, func(t *testing.T, c clients.Client) {
		t.Parallel()
		to, group, topic := clients.Target{Bootstrap: b.Addr}, "group-"+c.Name, compat.CreateTopic(t, b, 1)
		clients.AwaitCoordinator(t, to, group)
		consumer, err := c.Consumer(t, to, group, topic)
		check(t, err)
		read := func(codec kgo.CompressionCodec) error {
			value := strings.Repeat("compressible ", 100)
			producer := connect(t, b.Addr, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec))
			check(t, producer.ProduceSync(compat.WaitContext(t), kgo.StringRecord(value)).FirstErr())
			got, err := consumer.Read(compat.WaitContext(t), 1)
			if err == nil && (len(got) != 1 || got[0].Value != value) {
				t.Errorf("read %v, want the one record that was sent", got)
			}
			return err
		}
		check(t, read(kgo.GzipCompression()))
		err = read(kgo.SnappyCompression())
		if !slices.Contains([]string{"kafkajs", "kafka-python", "aiokafka"}, c.Name) {
			check(t, err)
		} else if err == nil || errors.Is(err, context.DeadlineExceeded) ||
			!strings.Contains(strings.ToLower(err.Error()), "snappy") {
			t.Errorf("reading snappy returned %v, want the client's error about the codec", err)
		}
	})
}

func TestAuthentication(t *testing.T) {
	b := compat.StartSecured(t, noRebalanceDelay)
	to := clients.Target{Bootstrap: b.SASL, User: compat.SecuredUser, Password: compat.SecuredPassword}
	clients.Each(t, func(t *testing.T, c clients.Client) {
		t.Parallel()
		topic, want := compat.CreateTopic(t, b.Broker, 1), []clients.Record{{Key: "key", Value: "value"}}
		c.Produce(t, to, topic, want...)
		checkRecords(t, c.Consume(t, to, "group-"+c.Name, topic, 1), want, map[int32]int64{})
	})
}

// Send returns the broker's error if the client waits for a response.
func TestRejectedRecord(t *testing.T) {
	b := compat.Start(t)
	clients.Each(t, func(t *testing.T, c clients.Client) {
		t.Parallel()
		topic := compat.CreateTopic(t, b, 1, "cleanup.policy=compact")
		producer, err := c.Producer(t, clients.Target{Bootstrap: b.Addr})
		check(t, err)
		err = producer.Send(compat.WaitContext(t), topic, clients.Record{Value: "value"})
		if (err == nil) != (c.Acks == 0) || errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("with acks=%d, a record without a key for a compacted topic returned %v", c.Acks, err)
		}
		check(t, producer.Close())
	})
}
