package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactions measures small transactions, where the cost of the transaction outweighs that of its
// records.
func (s *suite) transactions() error {
	return s.withWarmBrokers(func(brokers []*broker) error {
		n := s.count(1000)
		for _, b := range brokers {
			if err := createTopic(b, "input", 6); err != nil {
				return err
			}
			if err := createTopic(b, "output", 6); err != nil {
				return err
			}
			if err := awaitReady(b, "output", 6); err != nil {
				return err
			}
			if _, err := s.produce(b, "input", int64(n)*recordsEach*100, 100); err != nil {
				return err
			}
		}
		return s.takeTurns(brokers, "consume-transform-produce",
			func(b *broker, run int) (result, error) {
				return s.transform(b, fmt.Sprintf("transform-%d", run), n)
			})
	})
}

const recordsEach = 100 // the number of records in each transaction of transform

// transform reads records from one topic and writes them to another, in transactions that include
// the consumer's offsets. The measurement starts with the first records, so that it does not
// include the time in which the group forms.
func (s *suite) transform(b *broker, name string, transactions int) (result, error) {
	session, err := kgo.NewGroupTransactSession(append(b.options(), kgo.TransactionalID(name),
		kgo.ConsumerGroup(name),
		kgo.ConsumeTopics("input"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DefaultProduceTopic("output"), kgo.ProducerLinger(0))...)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	var m measurement
	for i := range transactions {
		var records []*kgo.Record
		for len(records) < recordsEach {
			fetches := session.PollRecords(ctx, recordsEach-len(records))
			if err := fetches.Err(); err != nil {
				return nil, err
			}
			records = append(records, fetches.Records()...)
		}
		if i == 0 {
			if m, err = beginMeasurement(b); err != nil {
				return nil, err
			}
		}
		if err := session.Begin(); err != nil {
			return nil, err
		}
		var failed atomic.Pointer[error]
		for _, r := range records {
			session.Produce(ctx, &kgo.Record{Value: r.Value}, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			})
		}
		committed, err := session.End(ctx, kgo.TryCommit)
		if f := failed.Load(); f != nil {
			err = errors.Join(err, *f)
		}
		if err != nil || !committed {
			return nil, fmt.Errorf("transaction %d: committed = %v: %w", i, committed, err)
		}
	}
	seconds := time.Since(m.start).Seconds()
	cpu, err := b.cpu()
	return result{
		"transactions/s":     float64(transactions) / seconds,
		"CPU us/transaction": (cpu - m.cpu) / float64(transactions) * 1e6,
	}, err
}
