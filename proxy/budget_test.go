package proxy

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy/filter"
)

var smallLimits = budget.Limits{Memory: 128 << 20, Source: "test", Files: 1024}

func defaultFetch(partitions ...int32) *kmsg.FetchRequest {
	q := version(kmsg.NewPtrFetchRequest(), 12)
	q.MaxBytes, q.Topics = 50<<20, []kmsg.FetchRequestTopic{{Topic: "t"}}
	for _, p := range partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
	}
	return q
}

func expectReleased(t *testing.T, p *Proxy) {
	t.Helper()
	p.Close()
	c := p.connections
	for _, pool := range append(p.responseMemory.pools(), c.memory, c.clients, c.upstream, c.pipes) {
		if pool.Used() != 0 {
			t.Errorf("%d of %s are still reserved", pool.Used(), pool.Name())
		}
	}
}

// A filter gets as much of a Fetch as fits, but at least a batch, even if that exceeds the pool.
func TestFilteredFetchWithinLimit(t *testing.T) {
	f := newFake(t)
	f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		q, ok := req.(*kmsg.FetchRequest)
		if !ok {
			return echo(h, req)
		}
		r := filter.Refusal(q, 0, "").(*kmsg.FetchResponse)
		p := &r.Topics[0].Partitions[0]
		p.RecordBatches = make([]byte, max(q.MaxBytes, p.Partition))
		return r
	}
	f.run(t)
	reads := hooks{filter.OnResponse(func(*filter.Exchange, *kmsg.FetchResponse) error { return nil })}
	p, err := Start(Config{limits: smallLimits, Clusters: []Cluster{
		{Listen: "127.0.0.1:0", Upstream: []string{f.addr()}, Filters: []filter.Filter{reads}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer expectReleased(t, p)
	for _, batch := range []int{1, 10 << 20, budget.New(smallLimits).Requests.Largest()} {
		r := dial(t, p.Addr()).ask(defaultFetch(int32(batch))).(*kmsg.FetchResponse)
		if got, want := len(r.Topics[0].Partitions[0].RecordBatches), max(batch, p.fetchBytes); got != want {
			t.Errorf("the response has %d bytes, want %d", got, want)
		}
	}
}

// Fetches from several brokers do not fill the memory with some of their parts.
func TestSplitFetchesDoNotDeadlock(t *testing.T) {
	p := startWith(t, Config{limits: smallLimits, StallTimeout: time.Hour}, trio(t)[0].addr())
	defer expectReleased(t, p)
	pool := p.responseMemory.frames
	for pool.Size()-pool.Used() > 800_000 { // leaves enough for one response
		taken := pool.Hold(100_000)
		defer taken.Release()
	}
	var all sync.WaitGroup
	for range 20 {
		c := dial(t, p.Addr())
		c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
		all.Go(func() {
			q := defaultFetch(6, 7, 8)
			for i := range int32(5) {
				if _, err := c.Write(requestFrame(q, i, "")); err != nil {
					t.Error(err)
				}
			}
			for i := range int32(5) {
				if r, err := c.answer(q, i); err != nil || estimateSize(r) < 210_000 {
					t.Errorf("an incomplete response: %v", err)
					return
				}
			}
		})
	}
	all.Wait()
}

func TestClientsBeyondDescriptorsAreRejected(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p, err := Start(Config{limits: budget.Limits{Files: 20}, Clusters: []Cluster{
		{Listen: "127.0.0.1:0", Upstream: []string{f.addr()}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer expectReleased(t, p)
	first, clients := dial(t, p.Addr()), p.connections.clients
	for range clients.Size() - 1 {
		dial(t, p.Addr()).ask(ids(1))
	}
	if err := dial(t, p.Addr()).closed(); err != nil {
		t.Error(err)
	}
	first.ask(produce(1, 600_000)) // without a pipe
	first.Close()
	testwait.Condition(t, "a descriptor is free", func() bool { return clients.Used() < clients.Size() })
	dial(t, p.Addr()).ask(ids(1))
}
