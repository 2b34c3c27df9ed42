package brokertest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// newClient returns a client that retries and notices changes quickly.
func newClient(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(address),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
		kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.HeartbeatInterval(100 * time.Millisecond),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// newConsumer returns a member of the group billing, which commits only when the test says so.
func newConsumer(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return newClient(t, address, append([]kgo.Opt{
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
	}, opts...)...)
}

// receive waits for the next record, and checks its value.
func receive(t *testing.T, consumer *kgo.Client, want string) *kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if records := consumer.PollRecords(ctx, 1).Records(); len(records) > 0 {
			if got := string(records[0].Value); got != want {
				t.Fatalf("received %q, want %q", got, want)
			}
			return records[0]
		}
	}
	t.Fatalf("did not receive %q", want)
	return nil
}

func order(value string) brokertest.NewRecord { return brokertest.NewRecord{Value: []byte(value)} }

func TestLostResponse(t *testing.T) {
	for want, opts := range map[int][]kgo.Opt{1: nil, 2: {kgo.DisableIdempotentWrite()}} {
		b := brokertest.Start(t)
		kafka := brokertest.Control(t, b)
		kafka.CreateTopic(brokertest.Topic{Name: "orders"})
		kafka.Inject(brokertest.Fault{Keys: []string{"Produce"}, Topic: "orders", LoseResponse: true})

		producer := newClient(t, b.Addr(), opts...)
		record := &kgo.Record{Topic: "orders", Value: []byte("tea")}
		if err := producer.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if got := len(kafka.Records("orders")); got != want {
			t.Errorf("the topic has %d records, want %d", got, want)
		}
	}
}

func TestFailedCommitRedelivers(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	kafka.Inject(brokertest.Fault{Keys: []string{"OffsetCommit"}, Group: "billing", Error: "OFFSET_METADATA_TOO_LARGE"})

	first := newConsumer(t, b.Addr())
	if err := first.CommitRecords(t.Context(), receive(t, first, "tea")); !errors.Is(err, kerr.OffsetMetadataTooLarge) {
		t.Fatalf("the commit returned %v", err)
	}
	first.Close()

	second := newConsumer(t, b.Addr())
	if err := second.CommitRecords(t.Context(), receive(t, second, "tea")); err != nil {
		t.Fatal(err)
	}
	kafka.WaitCaughtUp("billing")
}

func TestConsumerSurvivesCrash(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.CreateTopic(brokertest.Topic{Name: "orders"})
	consumer := newConsumer(t, b.Addr(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	kafka.WaitPositions("billing")
	kafka.Produce("orders", order("tea"))
	receive(t, consumer, "tea")

	kafka.Crash(brokertest.AllBrokers)
	kafka.Start(brokertest.AllBrokers)
	kafka.Produce("orders", order("coffee"))
	receive(t, consumer, "coffee")
}

func TestAbortedTransaction(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.CreateTopic(brokertest.Topic{Name: "orders"})

	producer := newClient(t, b.Addr(), kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	transact(t, producer, "tea", kgo.TryAbort)
	if got := kafka.Records("orders"); len(got) != 0 {
		t.Errorf("the topic has the records %v", got)
	}
	if got := kafka.Read(brokertest.Query{Topic: "orders", Uncommitted: true}); len(got) != 1 {
		t.Errorf("the log has the records %v", got)
	}
}

// transact writes one record in a transaction.
func transact(t *testing.T, producer *kgo.Client, value string, end kgo.TransactionEndTry) {
	t.Helper()
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := producer.EndTransaction(t.Context(), end); err != nil {
		t.Fatal(err)
	}
}
