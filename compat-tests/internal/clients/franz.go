package clients

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

type franzGo struct{ share bool }

func (franzGo) client(t testing.TB, to Target, options ...kgo.Opt) (*kgo.Client, error) {
	if to.CA != "" {
		options = append(options, kgo.DialTLSConfig(to.tls(t)))
	}
	if to.User != "" {
		options = append(options, kgo.SASL(plain.Auth{User: to.User, Pass: to.Password}.AsMechanism()))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(to.seeds()...))...)
}

func (f franzGo) producer(t testing.TB, to Target) (*Producer, error) {
	client, err := f.client(t, to)
	send := func(ctx context.Context, topic string, records []Record) error {
		var all []*kgo.Record
		for _, r := range records {
			all = append(all, &kgo.Record{Topic: topic, Key: orNull(r.Key), Value: orNull(r.Value)})
		}
		// An idempotent producer ignores ctx for records that it has already sent.
		return within(ctx, func() error { return client.ProduceSync(ctx, all...).FirstErr() })
	}
	return &Producer{send: send, close: func() error { client.Close(); return nil }}, err
}

func (f franzGo) consumer(t testing.TB, to Target, group, topic string, c *Consumer) error {
	join := kgo.ConsumerGroup
	if f.share {
		join = kgo.ShareGroup
	}
	client, err := f.client(t, to, join(group), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	stop := c.poll(func(ctx context.Context) error {
		fetches := client.PollFetches(ctx)
		for r := range fetches.RecordsAll() {
			c.received(Record{string(r.Key), string(r.Value), r.Partition, r.Offset})
		}
		return fetches.Err()
	})
	c.commit = client.CommitUncommittedOffsets
	if f.share {
		c.commit = func(ctx context.Context) error {
			client.MarkAcks(kgo.AckAccept)
			return client.FlushAcks(ctx)
		}
	}
	c.close = func() error {
		stop()
		client.Close()
		return nil
	}
	return nil
}
