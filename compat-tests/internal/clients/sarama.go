package clients

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/IBM/sarama"
)

type saramaGo struct{}

func (saramaGo) config(t testing.TB, to Target) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Consumer.Return.Errors = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = to.User != "", to.User, to.Password
	config.Net.TLS.Enable, config.Net.TLS.Config = to.CA != "", to.tls(t)
	return config
}

func (s saramaGo) producer(t testing.TB, to Target) (*Producer, error) {
	producer, err := sarama.NewSyncProducer(to.seeds(), s.config(t, to))
	if err != nil {
		return nil, err
	}
	// The library has no context. Its default timeouts and retries limit the call.
	send := func(_ context.Context, topic string, records []Record) error {
		var all []*sarama.ProducerMessage
		for _, r := range records {
			m := &sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(orNull(r.Value))}
			if r.Key != "" { // the partitioner would hash an Encoder of nil
				m.Key = sarama.StringEncoder(r.Key)
			}
			all = append(all, m)
		}
		err := producer.SendMessages(all)
		if each, ok := errors.AsType[sarama.ProducerErrors](err); ok {
			return errors.Join(err, each[0]) // err has only their number
		}
		return err
	}
	return &Producer{send: send, close: producer.Close}, nil
}

func (s saramaGo) consumer(t testing.TB, to Target, group, topic string, c *Consumer) error {
	member, err := sarama.NewConsumerGroup(to.seeds(), group, s.config(t, to))
	if err != nil {
		return err
	}
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for err := range member.Errors() {
			c.failed(err)
		}
	})
	handler := &saramaHandler{consumer: c}
	stop := c.poll(func(ctx context.Context) error { return member.Consume(ctx, []string{topic}, handler) })
	c.commit = func(context.Context) error {
		session := handler.session.Load()
		if session == nil {
			return errors.New("sarama cannot commit during a rebalance")
		}
		// Commit has no result. The second call sends only what a broken connection has left uncommitted.
		(*session).Commit()
		(*session).Commit()
		return nil
	}
	c.close = func() error {
		defer reporting.Wait()
		stop()
		return member.Close()
	}
	return nil
}

// saramaHandler is a sarama.ConsumerGroupHandler.
type saramaHandler struct {
	consumer *Consumer
	session  atomic.Pointer[sarama.ConsumerGroupSession]
}

func (h *saramaHandler) Setup(session sarama.ConsumerGroupSession) error {
	h.session.Store(&session)
	return nil
}

func (h *saramaHandler) Cleanup(sarama.ConsumerGroupSession) error {
	h.session.Store(nil)
	return nil
}

func (h *saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		session.MarkMessage(m, "")
		h.consumer.received(Record{string(m.Key), string(m.Value), m.Partition, m.Offset})
	}
	return nil
}
