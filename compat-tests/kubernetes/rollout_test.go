package kubernetes

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestRollingRestart starts the pods one after the other, and then restarts them as a rolling
// update does, from the last to the first, while a client writes. At the end, all pods stop and
// start again, as after a power failure of the data centre. No acknowledged record may be lost.
//
// The cluster is created from weir.yaml, or from the last version of that file that was not generated,
// or from the first chart.
func TestRollingRestart(t *testing.T) {
	plain := readManifest(t, plainFile)
	t.Run("current", func(t *testing.T) { testRollingRestart(t, plain, plain) })
	t.Run("before the chart", func(t *testing.T) { testRollingRestart(t, readManifest(t, oldFile), plain) })
	t.Run("first chart", func(t *testing.T) {
		testRollingRestart(t, renderChart(t, firstChart, "replicaCount: 3"), render(t, "replicaCount: 3"))
	})
}

const oldFile = "testdata/before-chart.yaml"

func testRollingRestart(t *testing.T, first, second *manifest) {
	c := newCluster(t, first)
	c.start(0, 1, 2)
	client := c.newClient(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}

	c.manifest = second
	w := startWriter(ctx, client)
	for ordinal := len(c.pods) - 1; ordinal >= 0; ordinal-- {
		w.awaitRecords(t, 200)
		c.stopPod(ordinal)
		c.start(ordinal)
	}
	w.awaitRecords(t, 200)
	written := w.stop(t)

	for ordinal := range c.pods {
		c.stopPod(ordinal)
	}
	c.start(0, 1, 2)
	c.checkRecords(ctx, t, written)
}

// newClient returns a client that starts at the bootstrap service, and finds pods by their names.
func (c *cluster) newClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(c.bootstrapService() + ":9092"),
		kgo.Dialer(c.dial),
		kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
	}, opts...)
	client, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// dial connects to an address as a pod in the same namespace would.
func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	full := strings.TrimSuffix(host, "."+namespace+".svc") + "." + zone
	c.names.mu.Lock()
	addresses := c.names.records[full]
	c.names.mu.Unlock()
	if len(addresses) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	dialer := net.Dialer{Timeout: 2 * time.Second}
	return dialer.DialContext(ctx, network, net.JoinHostPort(addresses[0].String(), port))
}

// writer writes records with the values 0, 1, 2 and so on, one after the other.
type writer struct {
	acknowledged chan int // the number of records so far
	quit         chan struct{}
	done         chan error
	last         int
}

func startWriter(ctx context.Context, client *kgo.Client) *writer {
	w := &writer{acknowledged: make(chan int), quit: make(chan struct{}), done: make(chan error, 1)}
	go func() {
		for i := 0; ; i++ {
			record := &kgo.Record{Topic: "orders", Value: []byte(strconv.Itoa(i))}
			if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
				w.done <- fmt.Errorf("record %d: %w", i, err)
				return
			}
			select {
			case w.acknowledged <- i + 1:
			case <-w.quit:
				w.done <- nil
				return
			}
		}
	}()
	return w
}

// awaitRecords returns when the brokers have acknowledged n more records.
func (w *writer) awaitRecords(t testing.TB, n int) {
	t.Helper()
	for range n {
		select {
		case w.last = <-w.acknowledged:
		case err := <-w.done:
			t.Fatal(err)
		}
	}
}

// stop ends the writer, and returns how many records the brokers have acknowledged at least.
func (w *writer) stop(t testing.TB) int {
	t.Helper()
	close(w.quit)
	if err := <-w.done; err != nil {
		t.Fatal(err)
	}
	return w.last
}

// checkRecords reads the topic, and checks that each of the first n records is there once.
func (c *cluster) checkRecords(ctx context.Context, t testing.TB, n int, opts ...kgo.Opt) {
	t.Helper()
	consumer := c.newClient(t, append(opts, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	seen := map[string]int{}
	for len(seen) < n {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records after the restart", len(seen), n)
		}
		for record := range fetches.RecordsAll() {
			seen[string(record.Value)]++
		}
	}
	for i := range n {
		if count := seen[strconv.Itoa(i)]; count != 1 {
			t.Errorf("record %d is there %d times", i, count)
		}
	}
}
