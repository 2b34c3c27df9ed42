package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The works of this file.
const (
	besideIdleWork    = "300/s beside 3,000 idle partitions"
	spreadWork        = "500/s over 1,000 partitions"
	manyProducersWork = "5,000/s over 1,000 partitions"
	manyConsumersWork = "1,000/s to 20 consumers"
)

// The values of a steady load.
const (
	steadyCPU       = "CPU us/record"
	steadyClientCPU = "client CPU us/record"
	steadyLatency   = "end-to-end p50 ms"
	steadyInClient  = "of that in the consumer p50 ms"
)

// The last two bars are half and three quarters of the cost when each Fetch read its whole session,
// which was 0.74 and 0.55 of Kafka's.
var steadyFigures = []figure{
	{work: besideIdleWork, name: steadyCPU, divisor: steadyCPU + " alone", quantile: 0.5, ratio: 1.2},
	{work: besideIdleWork, name: steadyLatency, divisor: steadyLatency + " alone", quantile: 0.5, ratio: 1.2},
	{work: spreadWork, name: steadyCPU, divisor: steadyCPU + " with 10", quantile: 0.5, ratio: 1.3},
	{work: spreadWork, name: steadyLatency},
	{work: spreadWork, name: steadyLatency + " with 10"},
	{work: spreadWork, name: steadyInClient},
	{work: spreadWork, name: steadyInClient + " with 10"},
	{work: spreadWork, name: steadyClientCPU},
	{work: spreadWork, name: steadyClientCPU + " with 10"},
	{work: manyProducersWork, name: steadyCPU, quantile: 0.5, ratio: 0.37},
	{work: manyConsumersWork, name: steadyCPU, quantile: 0.5, ratio: 0.41},
	{work: manyProducersWork, name: steadyLatency, quantile: 0.5},
	{work: manyConsumersWork, name: steadyLatency, quantile: 0.5},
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

// besideIdle measures what idle partitions add to the cost of a busy topic with three replicas.
func (s *suite) besideIdle() error {
	load := steadyLoad{partitions: 6, producers: 1, consumers: 1, rate: 300}
	return s.repeatForEach(s.runs, func(name string) error {
		c, err := newCluster(name, s.dir)
		if err != nil {
			return err
		}
		defer s.discard(c)
		if err := c.startAndWait(); err != nil {
			return err
		}
		create := func(topic string, partitions int) error {
			if err := createTopic(c, topic, partitions); err != nil {
				return err
			}
			return errors.Join(c.awaitLeaders(c.nodes[0], topic, partitions), c.awaitAll())
		}
		if err := create(steadyTopic, load.partitions); err != nil {
			return err
		}
		alone, err := s.runSteadily(c, steadyTopic, load)
		if err != nil {
			return err
		}
		if err := create("idle", s.count(3000)); err != nil {
			return err
		}
		// no event reports when the brokers have finished their work for the new partitions
		time.Sleep(settlePause)
		r, err := s.runSteadily(c, steadyTopic, load)
		if err == nil {
			s.addResult(besideIdleWork, name, r.with(alone, " alone"))
		}
		return err
	})
}

// spread measures the same traffic on 10 and on 1,000 partitions.
func (s *suite) spread() error {
	return s.takeSteadyTurns(spreadWork, func(b *broker) (result, error) {
		load := steadyLoad{partitions: 10, producers: 1, consumers: 1, rate: 500}
		few, err := s.runOnNewTopic(b, load)
		if err != nil {
			return nil, err
		}
		load.partitions = 1000
		many, err := s.runOnNewTopic(b, load)
		if err != nil {
			return nil, err
		}
		return many.with(few, " with 10"), nil
	})
}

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

	mu                  sync.Mutex
	latencies, inClient []float64 // in milliseconds
	err                 error     // the first one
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
	if want := r["records"] * float64(load.consumers); want == 0 || float64(len(x.latencies)) < 0.9*want {
		return nil, fmt.Errorf("the consumers received %d of %.0f records", len(x.latencies), want)
	}
	r[steadyLatency], r[steadyInClient] = quantile(x.latencies, .5), quantile(x.inClient, .5)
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

// measure returns the CPU time for each record, of the brokers and of the clients.
func (x *steadyRun) measure(warmUp, d time.Duration) (result, error) {
	time.Sleep(warmUp) // the load runs for a fixed time
	x.measuring.Store(true)
	defer x.measuring.Store(false)
	had := x.acked.Load()
	before, err1 := x.system.cpu()
	clientBefore, err2 := processorTime(os.Getpid())
	time.Sleep(d) // as above
	after, err3 := x.system.cpu()
	clientAfter, err4 := processorTime(os.Getpid())
	records := float64(x.acked.Load() - had)
	return result{
		"records":       records,
		steadyCPU:       after.sub(before).total() / records * 1e6,
		steadyClientCPU: (clientAfter - clientBefore).Seconds() / records * 1e6,
	}, errors.Join(err1, err2, err3, err4)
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
	clock := new(fetchClock)
	client, err := kgo.NewClient(append(x.system.options(), kgo.ConsumeTopics(x.topic), kgo.WithHooks(clock),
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
		now, request := time.Now().UnixNano(), clock.last.Load()
		x.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) {
			if len(r.Value) == 0 || request == nil { // from createSegments
				return
			}
			sent := int64(binary.BigEndian.Uint64(r.Value))
			x.latencies = append(x.latencies, float64(now-sent)/1e6)
			x.inClient = append(x.inClient, float64(max(request.sent-sent, 0)+now-request.answered)/1e6)
		})
		x.mu.Unlock()
	}
	return nil
}

// fetchClock notes the times of a consumer's last Fetch. A record waits for the consumer until that
// request is sent, and again from the response until the poll returns. With several brokers, the last
// Fetch may be another than the record's.
type fetchClock struct{ last atomic.Pointer[fetchTimes] }

type fetchTimes struct{ sent, answered int64 } // in nanoseconds since 1970

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *fetchClock) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if now := time.Now().UnixNano(); key == int16(kmsg.Fetch) {
		c.last.Store(&fetchTimes{sent: now - int64(e.ReadWait+e.TimeToRead), answered: now})
	}
}
