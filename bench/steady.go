package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The works of this file.
const (
	manyProducersWork  = "5,000/s over 1,000 partitions"
	smallProducersWork = "5,000/s from 200 producers"
	manyConsumersWork  = "1,000/s to 20 consumers"
)

// The values of a steady load.
const (
	steadyCPU     = "CPU us/record"
	steadyLatency = "end-to-end p50 ms"
)

// The first two bars are half and three quarters of the cost when each Fetch read its whole session,
// which was 0.74 and 0.55 of Kafka's.
var steadyFigures = []figure{
	{work: manyProducersWork, name: steadyCPU, quantile: 0.5, ratio: 0.37},
	{work: manyConsumersWork, name: steadyCPU, quantile: 0.5, ratio: 0.41},
	{work: smallProducersWork, name: steadyCPU, quantile: 0.5, ratio: 0.33},
	{work: manyProducersWork, name: steadyLatency, quantile: 0.5},
}

// steadyLoad is everyday traffic: producers send keyed records of 300 bytes at a fixed rate, so
// batches are small, and each consumer reads all partitions at their end.
type steadyLoad struct {
	partitions           int
	producers, consumers int
	rate                 int // records a second, of all producers
	linger               time.Duration
}

const steadyTopic = "steady"

// manyProducers measures small batches in many partitions.
func (s *suite) manyProducers() error {
	return s.takeSteadyTurns(manyProducersWork, func(b *broker) (result, error) {
		return s.runOnNewTopic(b,
			steadyLoad{partitions: 1000, producers: 4, consumers: 1, rate: 5000, linger: 5 * time.Millisecond})
	})
}

// manyConsumers measures small batches that many consumers read.
func (s *suite) manyConsumers() error {
	return s.takeSteadyTurns(manyConsumersWork, func(b *broker) (result, error) {
		return s.runOnNewTopic(b,
			steadyLoad{partitions: 12, producers: 2, consumers: 20, rate: 1000, linger: 5 * time.Millisecond})
	})
}

// smallProducers measures producers that send one record in each request, beside the bare server.
func (s *suite) smallProducers() error {
	load := steadyLoad{partitions: barePartitions, producers: 200, rate: 5000, linger: 5 * time.Millisecond}
	return s.withBrokers(func(brokers []*broker) error {
		for _, b := range brokers {
			if err := createTopic(b, steadyTopic, load.partitions); err != nil {
				return err
			}
		}
		bare, err := s.startBare()
		if err != nil {
			return err
		}
		defer s.discard(bare)
		return s.takeTurns(append(brokers, bare), smallProducersWork, func(b *broker, _ int) (result, error) {
			return s.runSteadily(b, steadyTopic, load)
		})
	})
}

func (s *suite) takeSteadyTurns(work string, turn func(*broker) (result, error)) error {
	return s.withBrokers(func(brokers []*broker) error {
		return s.takeTurns(brokers, work, func(b *broker, _ int) (result, error) { return turn(b) })
	})
}

// with adds the values of other to r, with a suffix after their names.
func (r result) with(other result, suffix string) result {
	for name, v := range other {
		r[name+suffix] = v
	}
	return r
}

// runOnNewTopic runs a load on a topic that it creates and deletes.
func (s *suite) runOnNewTopic(b *broker, load steadyLoad) (result, error) {
	topic := steadyTopic + "-" + strconv.FormatUint(rand.Uint64(), 36)
	if err := createTopic(b, topic, load.partitions); err != nil {
		return nil, err
	}
	if err := awaitReady(b, topic, load.partitions); err != nil {
		return nil, err
	}
	r, err := s.runSteadily(b, topic, load)
	return r, errors.Join(err, deleteTopic(b, topic))
}

// steadyRun is the state that the clients of a load share.
type steadyRun struct {
	steadyLoad
	system    system
	topic     string
	measuring atomic.Bool
	acked     atomic.Int64

	mu        sync.Mutex
	latencies []float64 // in milliseconds
	err       error     // the first one
}

// runSteadily measures a load after a warm-up.
func (s *suite) runSteadily(b system, topic string, load steadyLoad) (result, error) {
	x := &steadyRun{steadyLoad: load, system: b, topic: topic}
	if err := x.createSegments(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for range load.consumers {
		clients.Go(func() { x.fail(x.consume(ctx)) })
	}
	for range load.producers {
		clients.Go(func() { x.fail(x.produce(ctx)) })
	}
	r, err := x.measure(time.Duration(s.seconds(3)*float64(time.Second)), time.Duration(s.seconds(8)*float64(time.Second)))
	stop()
	clients.Wait()
	x.mu.Lock()
	defer x.mu.Unlock()
	if err = errors.Join(err, x.err); err != nil {
		return nil, err
	}
	if want := r["records"] * float64(load.consumers); r["records"] == 0 || float64(len(x.latencies)) < 0.9*want {
		return nil, fmt.Errorf("the consumers received %d of %.0f records", len(x.latencies), want)
	}
	if load.consumers > 0 {
		r[steadyLatency] = quantile(x.latencies, .5)
	}
	return r, nil
}

// createSegments writes to each partition, because a partition's first record creates its files.
func (x *steadyRun) createSegments() error {
	client, err := producer(x.system, x.topic, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	records := make([]*kgo.Record, x.partitions)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(i)}
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	return client.ProduceSync(ctx, records...).FirstErr()
}

// measure returns the brokers' CPU time for each record.
func (x *steadyRun) measure(warmUp, d time.Duration) (result, error) {
	time.Sleep(warmUp) // the load runs for a fixed time
	x.measuring.Store(true)
	defer x.measuring.Store(false)
	had := x.acked.Load()
	before, err1 := x.system.cpu()
	time.Sleep(d) // as above
	after, err2 := x.system.cpu()
	records := float64(x.acked.Load() - had)
	return result{
		"records": records,
		steadyCPU: (after - before) / records * 1e6,
	}, errors.Join(err1, err2)
}

func (x *steadyRun) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.err == nil {
		x.err = err
	}
}

// produce sends records with random keys until ctx ends. A value begins with the time of its sending.
func (x *steadyRun) produce(ctx context.Context) error {
	client, err := producer(x.system, x.topic, kgo.ProducerLinger(x.linger),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	if err != nil {
		return err
	}
	defer client.Close()
	interval := time.Second * time.Duration(x.producers) / time.Duration(x.rate)
	time.Sleep(rand.N(interval)) // independent producers do not send in step
	tick := time.NewTicker(max(interval, time.Millisecond))
	defer tick.Stop()
	for next := time.Now(); ctx.Err() == nil; <-tick.C {
		for ; next.Before(time.Now()); next = next.Add(interval) {
			value := slices.Clone(payload[:300])
			binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
			record := &kgo.Record{Key: strconv.AppendUint(nil, rand.Uint64(), 36), Value: value}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err == nil {
					x.acked.Add(1)
				} else if ctx.Err() == nil {
					x.fail(err)
				}
			})
		}
	}
	return nil
}

// consume reads records until ctx ends, and measures their latency.
func (x *steadyRun) consume(ctx context.Context) error {
	client, err := kgo.NewClient(append(x.system.options(), kgo.ConsumeTopics(x.topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if !x.measuring.Load() {
			continue
		}
		now := time.Now().UnixNano()
		x.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) {
			if len(r.Value) == 0 { // from createSegments
				return
			}
			sent := int64(binary.BigEndian.Uint64(r.Value))
			x.latencies = append(x.latencies, float64(now-sent)/1e6)
		})
		x.mu.Unlock()
	}
	return nil
}
