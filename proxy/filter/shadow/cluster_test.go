package shadow

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
)

// logText is a log that tests read.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (m *logText) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text.Write(b)
}

func (m *logText) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text.String()
}

// newFilter returns a filter that ends with the test, and its log.
func newFilter(t testing.TB, c Config) (*Filter, *logText) {
	t.Helper()
	log := &logText{}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	f, err := New(c, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.copier.close(0) })
	return f, log
}

// startProxy starts a proxy with filters.
func startProxy(t testing.TB, upstream string, filters ...filter.Filter) *proxy.Proxy {
	t.Helper()
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{clusterWith(upstream, filters...)}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

func clusterWith(upstream string, filters ...filter.Filter) proxy.Cluster {
	return proxy.Cluster{Upstream: []string{upstream}, Listen: "127.0.0.1:0", BasePort: -1, Filters: filters}
}

func connect(t testing.TB, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.FetchMaxWait(100 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}, opts...)
	c, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func createTopic(t testing.TB, addr, name string, partitions int32) {
	t.Helper()
	if _, err := kadm.NewClient(connect(t, addr)).CreateTopic(t.Context(), partitions, 1, nil, name); err != nil {
		t.Fatal(err)
	}
}

func send(t testing.TB, c *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// read returns the first n records of each of some partitions, in their order.
func read(t testing.TB, addr, topic string, partitions int32, n int) (lines []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for p := range partitions {
		c := connect(t, addr, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {p: kgo.NewOffset().AtStart()}}))
		for got := 0; got < n; {
			fetches := c.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("%s-%d at %s: %v after %d records", topic, p, addr, err, got)
			}
			for _, r := range fetches.Records() {
				lines = append(lines, describe(r))
				got++
			}
		}
		c.Close()
	}
	return lines
}

func describe(r *kgo.Record) string {
	value := string(r.Value)
	if r.Value == nil {
		value = "null"
	}
	return fmt.Sprint(r.Partition, " ", r.Timestamp.UnixMilli(), " ", string(r.Key), "=", value, " ", r.Headers)
}

// awaitOutcome waits until n records have an outcome.
func awaitOutcome(t testing.TB, f *Filter, o outcome, n int64) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	var got [outcomes]int64
	for range 120_000 {
		f.copier.mu.Lock()
		got = f.copier.tally
		f.copier.mu.Unlock()
		if got[o] >= n {
			return
		}
		<-tick.C
	}
	t.Fatalf("the outcomes are %v, want %d with %s", got, n, outcomeNames[o])
}

// awaitRequests waits until the filter knows what becomes of the records that were sent. A response
// can reach the producer earlier.
func awaitRequests(t testing.TB, f *Filter) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for range 120_000 {
		f.copier.mu.Lock()
		left := len(f.copier.requests)
		f.copier.mu.Unlock()
		if left == 0 {
			return
		}
		<-tick.C
	}
	t.Fatal("some requests have no result")
}

// The second cluster gets the records of chosen topics with the same partition, keys, values,
// headers and timestamps, in the same order and with every codec. It gets no other topics.
func TestCopies(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	f, log := newFilter(t, Config{Topics: []string{"orders*"}, Name: "new.*", Upstream: []string{second.Addr()}})
	p := startProxy(t, first.Addr(), f)
	createTopic(t, first.Addr(), "notes", 1)
	createTopic(t, second.Addr(), "new.notes", 1)
	const partitions, each = 3, 40
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		topic := fmt.Sprint("orders", i)
		createTopic(t, first.Addr(), topic, partitions)
		createTopic(t, second.Addr(), "new."+topic, partitions)
		c := connect(t, p.Addr(), kgo.ProducerBatchCompression(codec))
		send(t, c, &kgo.Record{Topic: "notes", Value: []byte("other")})
		for n := range each {
			var sent []*kgo.Record
			for partition := range int32(partitions) {
				r := &kgo.Record{
					Topic: topic, Partition: partition, Key: fmt.Append(nil, "key", n), Value: fmt.Append(nil, "value", n),
					Timestamp: time.UnixMilli(int64(1e12 + n)), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{byte(n)}}},
				}
				if n == 3 {
					r.Value = nil
				}
				sent = append(sent, r)
			}
			send(t, c, sent...)
		}
		got := read(t, second.Addr(), "new."+topic, partitions, each)
		if want := read(t, first.Addr(), topic, partitions, each); !slices.Equal(got, want) {
			t.Errorf("%s: the second cluster has\n%s\nwant\n%s", topic, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	ends, err := kadm.NewClient(connect(t, second.Addr())).ListEndOffsets(t.Context(), "new.notes")
	if o, _ := ends.Lookup("new.notes", 0); err != nil || o.Offset != 0 {
		t.Errorf("the second cluster has %d records of another topic, error %v", o.Offset, err)
	}
	if log.String() != "" {
		t.Errorf("log: %s", log)
	}
}

// reader is a filter that needs whole requests.
type reader struct{}

func (reader) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnRequest(func(*filter.Exchange, *kmsg.ProduceRequest) (kmsg.Response, error) { return nil, nil })}
}

// Copies are the same if the proxy reads requests as a whole: for another filter, or because all
// brokers share an address. Several filters copy to several clusters.
func TestWholeRequests(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	createTopic(t, first.Addr(), "t", 2)
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Name: "one", Upstream: []string{second.Addr()}})
	g, _ := newFilter(t, Config{Topics: []string{"t"}, Name: "two", Upstream: []string{second.Addr()}})
	createTopic(t, second.Addr(), "one", 2)
	createTopic(t, second.Addr(), "two", 2)
	single := clusterWith(first.Addr(), f, g)
	single.Single = true
	total := 0
	for _, c := range []proxy.Cluster{clusterWith(first.Addr(), f, g), clusterWith(first.Addr(), f, reader{}, g), single} {
		p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{c}})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		client := connect(t, p.Addr(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, size := range []int{1, 100_000, 900_000} {
			var sent []*kgo.Record
			for partition := range int32(2) {
				sent = append(sent, &kgo.Record{Topic: "t", Partition: partition, Value: bytes.Repeat([]byte{byte('a' + total)}, size)})
			}
			send(t, client, sent...)
			total++
		}
		awaitOutcome(t, f, copied, int64(2*total))
		awaitOutcome(t, g, copied, int64(2*total))
	}
	want := read(t, first.Addr(), "t", 2, total)
	for _, topic := range []string{"one", "two"} {
		if got := read(t, second.Addr(), topic, 2, total); !slices.Equal(got, want) {
			t.Errorf("topic %s has other records than the first cluster", topic)
		}
	}
	for _, x := range []*Filter{f, g} {
		if x.copier.used != 0 {
			t.Errorf("%d bytes are left in the buffer", x.copier.used)
		}
	}
}

// Records of a transaction are copied after its commit, and not after it was aborted.
func TestTransactions(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{second.Addr()}})
	p := startProxy(t, first.Addr(), f)
	createTopic(t, first.Addr(), "t", 1)
	createTopic(t, second.Addr(), "t", 1)
	transact := func(value string, end kgo.TransactionEndTry) {
		c := connect(t, p.Addr(), kgo.TransactionalID("id"))
		defer c.Close()
		if err := c.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		send(t, c, &kgo.Record{Topic: "t", Value: []byte(value)})
		f.copier.mu.Lock()
		waiting := len(f.copier.transactions)
		f.copier.mu.Unlock()
		if waiting != 1 {
			t.Errorf("%d open transactions, want 1", waiting)
		}
		if value == "unended" {
			return
		}
		if err := c.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	transact("aborted", kgo.TryAbort)
	transact("committed", kgo.TryCommit)
	transact("unended", kgo.TryAbort)
	transact("last", kgo.TryCommit)
	awaitOutcome(t, f, copied, 2)
	got := strings.Join(read(t, second.Addr(), "t", 1, 2), "\n")
	if !strings.Contains(got, "committed") || !strings.Contains(got, "last") {
		t.Errorf("the second cluster has\n%s", got)
	}
	f.copier.mu.Lock()
	defer f.copier.mu.Unlock()
	if f.copier.used != 0 || f.copier.tally[copied] != 2 {
		t.Errorf("%d bytes are left in the buffer, and the outcomes are %v", f.copier.used, f.copier.tally)
	}
}

// The records of a transaction are in the buffer before its producer can end it.
func TestTransactionalStart(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{"127.0.0.1:1"}})
	start := &protocol.ProduceStart{Topics: 1, Topic: []byte("t"), TransactionalID: []byte("id")}
	if f.seesStart(&filter.Exchange{Context: t.Context(), Version: 12}, start) {
		t.Error("the copy is made while the request is forwarded")
	}
}

// Records with acks=0 have no response, and are copied all the same.
func TestUnanswered(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{second.Addr()}})
	p := startProxy(t, first.Addr(), f)
	createTopic(t, first.Addr(), "t", 1)
	createTopic(t, second.Addr(), "t", 1)
	c := connect(t, p.Addr(), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	for n := range 10 {
		send(t, c, &kgo.Record{Topic: "t", Value: fmt.Append(nil, n)})
	}
	if got, want := read(t, second.Addr(), "t", 1, 10), read(t, first.Addr(), "t", 1, 10); !slices.Equal(got, want) {
		t.Errorf("the second cluster has %q, want %q", got, want)
	}
}

// valve is an address in front of a broker that passes responses on only while it is open.
type valve struct {
	addr string
	open chan struct{}
}

func newValve(t testing.TB, upstream string) *valve {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	v := &valve{addr: l.Addr().String(), open: make(chan struct{})}
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	pass := func(to, from net.Conn, open <-chan struct{}) {
		defer to.Close()
		defer from.Close()
		b := make([]byte, 64<<10)
		for {
			n, err := from.Read(b)
			select {
			case <-open:
			case <-ctx.Done():
				return
			}
			if _, failed := to.Write(b[:n]); failed != nil || err != nil {
				return
			}
		}
	}
	wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			broker, err := net.Dial("tcp", upstream)
			if err != nil {
				client.Close()
				continue
			}
			context.AfterFunc(ctx, func() { client.Close(); broker.Close() })
			isOpen := make(chan struct{})
			close(isOpen)
			wg.Go(func() { pass(broker, client, isOpen) })
			wg.Go(func() { pass(client, broker, v.open) })
		}
	})
	t.Cleanup(func() { cancel(); l.Close(); wg.Wait() })
	return v
}

// While the second cluster is slow, hangs or is down, the producers of the first cluster go on.
// Records for which the buffer has no room are counted, and the log names the reason once.
func TestSecondClusterFails(t *testing.T) {
	t.Parallel()
	for _, failure := range []string{"slow", "hanging", "dead"} {
		t.Run(failure, func(t *testing.T) {
			t.Parallel()
			first := brokertest.Start(t)
			second := brokertest.Start(t)
			createTopic(t, first.Addr(), "t", 2)
			createTopic(t, second.Addr(), "t", 2)
			v := newValve(t, second.Addr())
			upstream := v.addr
			if failure == "dead" {
				upstream = refusing(t)
			}
			const limit = 64 << 10
			// The address in the metadata would lead around the valve.
			dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, upstream)
			}
			f, log := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{upstream}, Buffer: limit, Dial: dial})
			c := connect(t, startProxy(t, first.Addr(), f).Addr(), kgo.ProducerBatchCompression(kgo.NoCompression()))
			const sent = 300
			for n := range sent {
				send(t, c, &kgo.Record{Topic: "t", Partition: int32(n % 2), Value: make([]byte, 1000), Key: fmt.Append(nil, n)})
			}
			awaitRequests(t, f)
			f.copier.mu.Lock()
			dropped, used := f.copier.tally[tooSlow], f.copier.used
			f.copier.mu.Unlock()
			if used > limit || dropped < sent/2 {
				t.Errorf("%d bytes are in the buffer, and %d of %d records were dropped", used, dropped, sent)
			}
			if failure == "slow" {
				close(v.open)
				awaitOutcome(t, f, copied, sent-dropped)
				keys := read(t, second.Addr(), "t", 1, int(sent-dropped)/4)
				if !slices.IsSorted(keys[:5]) || !strings.Contains(keys[0], " 0=") {
					t.Errorf("after the pause, the second cluster has %.100q", keys)
				}
			}
			f.copier.close(0)
			if n := strings.Count(log.String(), "records are not copied"); n != 1 {
				t.Errorf("the log names the reason %d times:\n%s", n, log)
			}
		})
	}
}

// Records for topics and partitions that the second cluster does not have are counted and logged.
// They do not hold up others, and the copies begin when the topic exists.
func TestMissingTopics(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t, brokertest.Set("auto.create.topics.enable", "true"))
	f, log := newFilter(t, Config{Topics: []string{"*"}, Upstream: []string{second.Addr()}})
	c := connect(t, startProxy(t, first.Addr(), f).Addr())
	createTopic(t, first.Addr(), "few", 2)
	createTopic(t, second.Addr(), "few", 1)
	createTopic(t, first.Addr(), "late", 1)
	for range 3 {
		send(t, c, &kgo.Record{Topic: "few", Value: []byte("a")}, &kgo.Record{Topic: "few", Partition: 1}, &kgo.Record{Topic: "late"})
	}
	awaitOutcome(t, f, missing, 6)
	awaitOutcome(t, f, copied, 3)
	createTopic(t, second.Addr(), "late", 1)
	send(t, c, &kgo.Record{Topic: "late", Value: []byte("now")})
	if got := read(t, second.Addr(), "late", 1, 1); !strings.Contains(got[0], "now") {
		t.Errorf("the second cluster has %q", got)
	}
	f.copier.close(0)
	for _, topic := range []string{"few", "late"} {
		if n := strings.Count(log.String(), "topic="+topic); n != 1 {
			t.Errorf("the log names %s %d times:\n%s", topic, n, log)
		}
	}
}

// A second cluster that is the first one gets no records, because every record would be there
// twice.
func TestSameCluster(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	createTopic(t, b.Addr(), "t", 1)
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{b.Addr()}})
	c := connect(t, startProxy(t, b.Addr(), f).Addr())
	send(t, c, &kgo.Record{Topic: "t"})
	awaitOutcome(t, f, refused, 1)
	// A proxy whose filter leads back to the proxy copies each record once.
	createTopic(t, b.Addr(), "t-copy", 1)
	createTopic(t, b.Addr(), "t-copy-copy", 1)
	addresses := make(chan string, 1) // has the address of the proxy, once it is known
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		address := <-addresses
		addresses <- address
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	circle, _ := newFilter(t, Config{Topics: []string{"t*"}, Name: "*-copy", Upstream: []string{"proxy:1"}, Dial: dial})
	address := startProxy(t, b.Addr(), circle).Addr()
	addresses <- address
	c = connect(t, address)
	send(t, c, &kgo.Record{Topic: "t"})
	awaitOutcome(t, circle, copied, 1)
	send(t, c, &kgo.Record{Topic: "t"})
	awaitOutcome(t, circle, copied, 2)
	ends, err := kadm.NewClient(c).ListEndOffsets(t.Context(), "t-copy", "t-copy-copy")
	one, _ := ends.Lookup("t-copy", 0)
	two, _ := ends.Lookup("t-copy-copy", 0)
	if err != nil || one.Offset != 2 || two.Offset != 0 {
		t.Errorf("%d copies, and %d copies of copies, error %v", one.Offset, two.Offset, err)
	}
}

// After a reload, the new filter sends what the old one has left, and goes on with its counters.
func TestReload(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	createTopic(t, first.Addr(), "t", 1)
	createTopic(t, second.Addr(), "t", 1)
	before, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{refusing(t)}})
	p := startProxy(t, first.Addr(), before)
	c := connect(t, p.Addr())
	for n := range 10 {
		send(t, c, &kgo.Record{Topic: "t", Value: fmt.Append(nil, n)})
	}
	after, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: []string{second.Addr()}})
	if err := p.Reload([]proxy.Cluster{clusterWith(first.Addr(), after)}); err != nil {
		t.Fatal(err)
	}
	if err := before.Close(); err != nil {
		t.Fatal(err)
	}
	for n := range 10 {
		send(t, c, &kgo.Record{Topic: "t", Value: fmt.Append(nil, 10+n)})
	}
	if got, want := read(t, second.Addr(), "t", 1, 20), read(t, first.Addr(), "t", 1, 20); !slices.Equal(got, want) {
		t.Errorf("the second cluster has %q, want %q", got, want)
	}
	awaitOutcome(t, after, copied, 20)
	status := httptest.NewRecorder()
	p.Status().ServeHTTP(status, httptest.NewRequest("GET", "/metrics", nil))
	for _, want := range []string{`weir_proxy_shadow_records_total{cluster="",outcome="copied"} 20`, `weir_proxy_shadow_buffered_bytes{cluster=""} 0`} {
		if !strings.Contains(status.Body.String(), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

// While the brokers of the second cluster restart, records wait. They are there once, and in order.
func TestSecondClusterRestarts(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.StartCluster(t, 2)
	createTopic(t, first.Addr(), "t", 4)
	createTopic(t, second.Addrs()[0], "t", 4)
	testwait.For(t, second.Wait)
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Upstream: second.Addrs()})
	c := connect(t, startProxy(t, first.Addr(), f).Addr())
	const each = 100
	for n := range each {
		for p := range int32(4) {
			send(t, c, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, n)})
		}
		if n == each/3 {
			if err := second.Stop(1); err != nil {
				t.Fatal(err)
			}
		}
		if n == 2*each/3 {
			if err := second.Restart(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
		}
	}
	awaitOutcome(t, f, copied, 4*each)
	if got, want := read(t, second.Addrs()[1], "t", 4, each), read(t, first.Addr(), "t", 4, each); !slices.Equal(got, want) {
		t.Errorf("the second cluster has %q, want %q", got, want)
	}
}

// refusing returns an address that refuses connections. A connection of this test uses the port, so
// that no other process can listen there.
func refusing(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc.LocalAddr().String()
}
