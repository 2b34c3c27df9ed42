package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/sys/steady"
)

// traffic are producers and consumers at the proxy.
type traffic struct {
	t       *testing.T
	topic   string
	addr    string
	clients []*kgo.Client
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	failed  sync.Once

	mu    sync.Mutex
	acked map[string]int64 // the offset of each acknowledged value
	read  map[int64]string // what the group has read, by offset
}

func startTraffic(t *testing.T, addr, topic string, seed uint64) *traffic {
	t.Helper()
	x := &traffic{t: t, topic: topic, addr: addr, acked: map[string]int64{}, read: map[int64]string{}}
	ctx, stop := context.WithCancel(t.Context())
	x.ctx = ctx
	x.stop = stop
	for i := range 3 {
		x.addProducer(rand.New(rand.NewPCG(seed, uint64(i))))
	}
	reader := x.client(addr, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))
	x.running.Go(func() { x.consume(ctx, reader) })
	t.Cleanup(func() {
		stop()
		x.running.Wait()
	})
	return x
}

func (x *traffic) addProducer(random *rand.Rand, options ...kgo.Opt) {
	c := x.client(x.addr, options...)
	name := fmt.Sprint("producer ", len(x.clients))
	x.running.Go(func() { x.produce(x.ctx, c, name, random) })
}

func (x *traffic) client(addr string, more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(addr), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	if err != nil {
		x.t.Fatal(err)
	}
	x.clients = append(x.clients, c)
	return c
}

func (x *traffic) produce(ctx context.Context, c *kgo.Client, name string, random *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		value := fmt.Sprint(name, " ", n)
		c.Produce(x.t.Context(), &kgo.Record{Topic: x.topic, Value: []byte(value)}, func(r *kgo.Record, err error) {
			if err != nil {
				x.failed.Do(func() { x.t.Errorf("%s: %v", value, err) })
				return
			}
			x.mu.Lock()
			defer x.mu.Unlock()
			x.acked[value] = r.Offset
		})
		_ = steady.Sleep(ctx, time.Duration(random.IntN(3))*time.Millisecond)
	}
	if err := c.Flush(x.t.Context()); err != nil && x.t.Context().Err() == nil {
		x.t.Error(err)
	}
}

func (x *traffic) consume(ctx context.Context, c *kgo.Client) {
	for ctx.Err() == nil {
		fetches := c.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) {
			// The other cluster does not know the member, which joins again.
			if left := (*kgo.ErrGroupSession)(nil); ctx.Err() == nil && !errors.As(err, &left) {
				x.t.Error("the consumer got an error:", err)
			}
		})
		x.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) {
			if before, ok := x.read[r.Offset]; ok && before != string(r.Value) {
				x.t.Errorf("offset %d has %q and later %q", r.Offset, before, r.Value)
			}
			x.read[r.Offset] = string(r.Value)
		})
		x.mu.Unlock()
		_ = c.CommitUncommittedOffsets(ctx) // fails while the group moves
	}
}

func (x *traffic) count() (acked, read int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.acked), len(x.read)
}

// await waits until more records are acknowledged, and read.
func (x *traffic) await(more int) {
	x.t.Helper()
	from, _ := x.count()
	ctx, cancel := context.WithTimeout(x.t.Context(), patience)
	defer cancel()
	for {
		acked, read := x.count()
		if acked >= from+more && read >= from+more {
			return
		}
		if steady.Sleep(ctx, 10*time.Millisecond) != nil {
			x.t.Fatalf("%d records were acknowledged and %d read, want %d", acked, read, from+more)
		}
	}
}

// check stops the traffic. It checks that a cluster has each acknowledged record once, and that the
// group has read them all.
func (x *traffic) check(in *broker.Broker) {
	x.t.Helper()
	x.stop()
	x.running.Wait()
	for _, c := range x.clients {
		c.Close()
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(in.Addr()), kgo.ConsumeTopics(x.topic))
	if err != nil {
		x.t.Fatal(err)
	}
	defer reader.Close()
	ends, err := kadm.NewClient(reader).ListEndOffsets(x.t.Context(), x.topic)
	if err != nil {
		x.t.Fatal(err)
	}
	end, known := ends.Lookup(x.topic, 0)
	if !known || end.Err != nil {
		x.t.Fatalf("the end of the topic is %+v (%v)", end, known)
	}
	found := map[string]int64{}
	ctx, cancel := context.WithTimeout(x.t.Context(), patience)
	defer cancel()
	for next := int64(0); next < end.Offset && ctx.Err() == nil; {
		fetches := reader.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { x.t.Error("reading the topic again:", err) })
		fetches.EachRecord(func(r *kgo.Record) {
			if offset, twice := found[string(r.Value)]; twice {
				x.t.Errorf("%q is at the offsets %d and %d", r.Value, offset, r.Offset)
			}
			found[string(r.Value)] = r.Offset
			next = r.Offset + 1
		})
	}
	for value, offset := range x.acked {
		if at, ok := found[value]; !ok || at != offset {
			x.t.Errorf("%q was acknowledged at offset %d, and is at %d (%v)", value, offset, at, ok)
			break // all others can be missing, too
		}
	}
	for offset, value := range x.read {
		if found[value] != offset {
			x.t.Errorf("the group has read %q at offset %d, where it is not", value, offset)
			break
		}
	}
	for offset := range int64(len(x.read)) {
		if _, ok := x.read[offset]; !ok {
			x.t.Errorf("the group has skipped offset %d", offset)
			break
		}
	}
	x.t.Logf("%d records, of which %d were read", len(found), len(x.read))
}
