//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/internal/sys/budget"
	"weir/internal/testkit/testseed"
)

// tinyContainer gives each pool its smallest size.
var tinyContainer = budget.Limits{Memory: 32 << 20, Source: "the test", Files: 1024}

// fickleConn is a slow connection that stalls after some bytes in either direction, and then closes.
type fickleConn struct {
	net.Conn
	left  atomic.Int64
	stall time.Duration
}

func (f *fickleConn) pass(b []byte, transfer func([]byte) (int, error)) (int, error) {
	left := f.left.Load()
	if left <= 0 {
		<-time.After(f.stall)
		return 0, errors.Join(net.ErrClosed, f.Close())
	}
	n, err := transfer(b[:min(len(b), int(left), 64<<10)])
	f.left.Add(-int64(n))
	<-time.After(time.Duration(n) * time.Microsecond)
	return n, err
}

func (f *fickleConn) Read(b []byte) (int, error) { return f.pass(b, f.Conn.Read) }

func (f *fickleConn) Write(b []byte) (written int, err error) {
	for n := 0; written < len(b) && err == nil; written += n {
		n, err = f.pass(b[written:], f.Conn.Write)
	}
	return written, err
}

func (c *Cluster) fickleDialer(seed uint64) kgo.Opt {
	var dials atomic.Uint64
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := c.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		r := rand.New(rand.NewPCG(seed, dials.Add(1)))
		f := &fickleConn{Conn: nc, stall: time.Duration(r.IntN(2)*r.IntN(10)) * time.Second}
		f.left.Store(r.Int64N(3 << 20))
		return f, nil
	})
}

// Clients that exhaust the memory budget do not stop other clients, and leak no reservation.
func TestExhaustedBudget(t *testing.T) {
	for seed := range testseed.Range(t, 2) {
		Run(t, Options{Seed: seed, Limits: tinyContainer, Secure: seed%2 == 1}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
			c.Write("t", 20)
			r := rand.New(rand.NewPCG(seed, 0))
			// Whether enough requests overlap depends on the order of goroutines, which no seed determines.
			for waves, waits := 0, int64(0); waits == 0; waves++ {
				if waves == 5 {
					c.Fatal("no request had to wait, so the budget was not exhausted")
				}
				c.overload(r)
				for _, p := range c.processes {
					waits += p.budget.Requests.Waits()
				}
				c.Logf("%d requests have waited", waits)
			}
			c.Check()
			for _, p := range c.processes {
				b := p.budget
				c.Await(time.Minute, "all reservations are returned", func(context.Context) error {
					return checkReturned(b.Requests, b.Decoded, b.Responses, b.Records, b.Replication, b.Nodes)
				})
			}
		})
	}
}

// overload writes to topic t beside producers that together need more than the budget, and clients that stall
// and disconnect at random bytes. Transactional producers hold their memory while they wait for replication.
func (c *Cluster) overload(r *rand.Rand) {
	record := func() *kgo.Record {
		return &kgo.Record{Topic: "t", Partition: r.Int32N(3), Value: make([]byte, 990_000>>(r.IntN(5)/4*r.IntN(10)))}
	}
	ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
	defer cancel()
	var clients sync.WaitGroup
	for i := range 72 {
		options := []kgo.Opt{c.fickleDialer(r.Uint64())}
		consumes, transacts := i%6 == 0, i%2 == 1
		switch {
		case transacts:
			options = append(options, kgo.TransactionalID(fmt.Sprint(i)))
		case consumes:
			options = append(options, kgo.ConsumeTopics("t"))
			if i%12 == 0 && !c.options.Secure {
				options = append(options, kgo.MaxVersions(kversion.V0_10_2())) // needs conversion
			}
		}
		client, own := c.newClient(options...), record()
		clients.Go(func() { <-ctx.Done(); client.Close() })
		clients.Go(func() {
			for consumes && ctx.Err() == nil {
				client.PollFetches(ctx)
			}
			// These clients may fail: only their effect on the others is checked.
			if !transacts || client.BeginTransaction() == nil {
				client.ProduceSync(ctx, own)
			}
		})
	}
	for ctx.Err() == nil {
		c.Produce(record())
		c.Sleep(2 * time.Second)
	}
	clients.Wait()
}

// Each node restarts while leaked connections have taken all that the others have for clients.
func TestNodesReconnectBesideLeakedConnections(t *testing.T) {
	Run(t, Options{Limits: tinyContainer}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
		for _, id := range c.Nodes() {
			c.Stop(id)
			c.Write("t", 1)
			for _, address := range c.addresses(c.Nodes(id)...) {
				for range 400 {
					nc, err := c.clients.Dial(c.Context(), "tcp", address)
					c.Must(err)
					c.closers = append(c.closers, func() { _ = nc.Close() })
				}
			}
			c.Start(id)
			c.AwaitReady(id)
			c.Sleep(15 * time.Second)
			for _, other := range c.Nodes(id) {
				n, err := c.Metric(other, "kafka_server_replicamanager_underreplicatedpartitions")
				c.Must(err)
				if used := c.node(other).process.budget.NodeSockets.Used(); n != 0 || used == 0 {
					c.Errorf("node %d has %v under-replicated partitions, and uses %d reserved descriptors", other, n, used)
				}
			}
			c.closeClients()
		}
		c.Check()
	})
}
