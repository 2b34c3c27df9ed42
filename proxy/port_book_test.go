package proxy

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// portCluster is an upstream cluster with some brokers, which all listen at the address of a fake.
// It counts the records that producers send to it.
type portCluster struct {
	*fake
	name    string
	records atomic.Int64
	strange atomic.Int64 // records for another cluster

	mu  sync.Mutex
	ids []int32
}

func newPortCluster(t testing.TB, name string, ids ...int32) *portCluster {
	c := &portCluster{fake: newFake(t), name: name, ids: ids}
	c.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind()
		switch r := req.(type) {
		case *kmsg.ApiVersionsRequest:
			for _, key := range []int16{0, 3, 18} {
				api, _ := protocol.Lookup(key)
				resp.(*kmsg.ApiVersionsResponse).ApiKeys = append(resp.(*kmsg.ApiVersionsResponse).ApiKeys,
					kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: api.Max})
			}
		case *kmsg.MetadataRequest:
			host, port := c.hostPort()
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, id := range c.ids {
				resp.(*kmsg.MetadataResponse).Brokers = append(resp.(*kmsg.MetadataResponse).Brokers,
					kmsg.MetadataResponseBroker{NodeID: id, Host: host, Port: port})
			}
		case *kmsg.ProduceRequest:
			if r.Topics[0].Topic == name {
				c.records.Add(1)
			} else {
				c.strange.Add(1)
			}
		}
		return resp
	}
	c.run(t)
	return c
}

// produceFor returns a request that writes to the topic of a cluster.
func produceFor(name string) *kmsg.ProduceRequest {
	r := produce(1, 10)
	r.Topics[0].Topic = name
	return r
}

// shownPorts returns the ports of the brokers that clients see at an address.
func shownPorts(c *client) ([]int32, error) {
	resp, err := c.try(version(kmsg.NewPtrMetadataRequest(), 4))
	if err != nil {
		return nil, err
	}
	var ports []int32
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		ports = append(ports, b.Port)
	}
	return ports, nil
}

// writeTo writes records for a cluster until ctx ends. Like an old client, the producer returns to
// all ports that it has ever seen.
func (c *portCluster) writeTo(ctx context.Context, t testing.TB, bootstrap string, r *rand.Rand) {
	known := []string{bootstrap}
	for ctx.Err() == nil {
		nc, err := net.Dial("tcp", known[r.IntN(len(known))])
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(time.Millisecond):
			}
			continue
		}
		stop := context.AfterFunc(ctx, func() { nc.Close() })
		x := &client{Conn: nc, t: t}
		if nc.RemoteAddr().String() == bootstrap {
			ports, _ := shownPorts(x)
			for _, port := range ports {
				if addr := "127.0.0.1:" + strconv.Itoa(int(port)); !slices.Contains(known, addr) {
					known = append(known, addr)
				}
			}
		}
		for range 1 + r.IntN(10) {
			if _, err := x.try(produceFor(c.name)); err != nil {
				break
			}
		}
		stop()
		nc.Close()
	}
}

// A proxy is restarted with several clusters on neighbouring ports, while producers write and
// clusters are down. No record reaches another cluster.
func TestRecordsReachTheirCluster(t *testing.T) {
	seed := testseed.Get(t)
	r := rand.New(rand.NewPCG(seed, 2))
	files := testenv.Rounds(3, 12)
	for range files {
		restartWithRandomClusters(t, r)
	}
}

func restartWithRandomClusters(t *testing.T, r *rand.Rand) {
	ctx, cancel := context.WithCancel(t.Context())
	var producers sync.WaitGroup
	defer producers.Wait()
	defer cancel()
	base := testport.FreeBase(t, 1, 2, 3, 4, 5)
	var all []*portCluster
	var file []Cluster
	for i, at := range r.Perm(6)[:2+r.IntN(3)] {
		var ids []int32
		for _, id := range r.Perm(6)[:1+r.IntN(3)] {
			ids = append(ids, int32(id))
		}
		c := newPortCluster(t, fmt.Sprint("c", i), ids...)
		v := Cluster{Name: c.name, Upstream: []string{c.addr()}, Listen: "127.0.0.1:" + strconv.Itoa(base+at)}
		if r.IntN(4) == 0 {
			v.Single = true
		}
		all = append(all, c)
		file = append(file, v)
		own := rand.New(rand.NewPCG(r.Uint64(), 3))
		producers.Go(func() { c.writeTo(ctx, t, v.Listen, own) })
	}
	var known []BrokerPort
	remembers := r.IntN(2) == 0
	for range 6 {
		for _, c := range all {
			c.serve.Store(nil)
			if r.IntN(4) == 0 {
				c.stop(func(nc net.Conn) { nc.Close() })
			}
			if remembers && r.IntN(4) == 0 { // a broker joins
				c.mu.Lock()
				c.ids = append(c.ids, int32(6+r.IntN(4)))
				c.mu.Unlock()
			}
		}
		cfg := Config{Clusters: file}
		if remembers {
			cfg.KnownPorts = known
			cfg.RememberPorts = func(all []BrokerPort) error { known = all; return nil }
		}
		p, err := Start(cfg)
		if err != nil {
			t.Log(err) // another process uses a port
			continue
		}
		awaitRecords(t, p, all)
		for _, c := range all { // clusters that were down start
			c.serve.Store(nil)
		}
		awaitRecords(t, p, all)
		p.Close()
		for _, c := range all {
			if n := c.strange.Load(); n > 0 {
				t.Fatalf("%d records reached %s, but they are for another cluster: %+v", n, c.name, file)
			}
		}
	}
}

// awaitRecords waits until each cluster that is served and running has got some records.
func awaitRecords(t *testing.T, p *Proxy, all []*portCluster) {
	for i, c := range all {
		for want := c.records.Load() + 20; c.records.Load() < want && c.serve.Load() == nil; {
			p.reloadMu.Lock()
			served := p.clusters[i].isServed()
			p.reloadMu.Unlock()
			if !served {
				break
			}
			wait(t)
		}
	}
}

// startNeighbours starts a proxy for clusters that listen on neighbouring ports.
func startNeighbours(t *testing.T, cfg Config, all ...*portCluster) (*Proxy, *logs, []string) {
	t.Helper()
	l := new(logs)
	cfg.Logger = slog.New(slog.NewTextHandler(l, nil))
	base := testport.FreeBase(t, 1, 2, 3, 4, 5)
	var listen []string
	for i, c := range all {
		listen = append(listen, "127.0.0.1:"+strconv.Itoa(base+i))
		cfg.Clusters = append(cfg.Clusters, Cluster{Name: c.name, Upstream: []string{c.addr()}, Listen: listen[i]})
	}
	p, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p, l, listen
}

// If the brokers of two clusters need the same port, the later cluster is refused, with a base port
// that works.
func TestLaterClusterIsRefused(t *testing.T) {
	europe := newPortCluster(t, "europe", 1, 2, 3)
	america := newPortCluster(t, "america", 1, 2, 3)
	p, l, listen := startNeighbours(t, Config{}, europe, america)
	if ports, err := shownPorts(dial(t, listen[0])); err != nil || len(ports) != 3 {
		t.Error(ports, err)
	}
	if nc, err := net.Dial("tcp", listen[1]); err == nil {
		nc.Close()
		t.Error("america is served")
	}
	_, digits, ok := strings.Cut(l.String(), "set base-port: ")
	base, _ := strconv.Atoi(digits[:max(0, strings.IndexByte(digits, '"'))])
	if !ok || base == 0 {
		t.Fatalf("no base port is proposed:\n%s", l)
	}
	clusters := slices.Clone(p.cfg.Clusters)
	clusters[1].BasePort = base
	if err := p.Reload(clusters); err != nil {
		t.Fatal(err)
	}
	if ports, err := shownPorts(dial(t, listen[1])); err != nil || len(ports) != 3 || ports[0] != int32(base+1) {
		t.Error(ports, err)
	}
}

// A cluster waits for an earlier one that is down, because both could need the same ports.
func TestClusterWaitsForEarlierOne(t *testing.T) {
	europe := newPortCluster(t, "europe", 1)
	europe.stop(func(nc net.Conn) { nc.Close() })
	america := newPortCluster(t, "america", 1)
	_, l, listen := startNeighbours(t, Config{}, europe, america)
	if !strings.Contains(l.String(), `is not served until the brokers of cluster \"europe\" are known`) {
		t.Errorf("the log does not say why america waits:\n%s", l)
	}
	europe.serve.Store(nil)
	for {
		nc, err := net.Dial("tcp", listen[1])
		if err == nil {
			nc.Close()
			break
		}
		wait(t)
	}
	if ports, err := shownPorts(dial(t, listen[1])); err != nil || len(ports) != 1 {
		t.Error(ports, err)
	}
}

// A broker that joins and needs the port of another cluster is left out, also after a restart.
func TestBrokerThatJoinsIsLeftOut(t *testing.T) {
	europe := newPortCluster(t, "europe", 1)
	america := newPortCluster(t, "america", 1)
	var known []BrokerPort
	remember := func(all []BrokerPort) error { known = all; return nil }
	p, l, listen := startNeighbours(t, Config{RememberPorts: remember}, europe, america)
	europe.mu.Lock()
	europe.ids = []int32{1, 2}
	europe.mu.Unlock()
	check := func() {
		t.Helper()
		for _, addr := range listen {
			if ports, err := shownPorts(dial(t, addr)); err != nil || len(ports) != 1 {
				t.Error(addr, ports, err)
			}
		}
	}
	check()
	// If the proxy's own refresh finds the broker first, the error can be logged after the response.
	l.await(t, "level=ERROR")
	l.await(t, "set base-port: ")
	clusters := p.cfg.Clusters
	p.Close()
	p, err := Start(Config{Clusters: clusters, KnownPorts: known})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	check()
}

// A broker whose port is that of the status pages gets another one.
func TestStatusPortIsReserved(t *testing.T) {
	c := newPortCluster(t, "", 1, 2)
	base := testport.FreeBase(t, 3, 5002) // where the two brokers go
	v := Cluster{Upstream: []string{c.addr()}, Listen: "127.0.0.1:" + strconv.Itoa(base), Reserved: []string{"127.0.0.1:" + strconv.Itoa(base+2)}}
	p, err := Start(Config{Clusters: []Cluster{v}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if ports, err := shownPorts(dial(t, p.Addr())); err != nil || !slices.Equal(ports, []int32{int32(base + 5002), int32(base + 3)}) {
		t.Error(ports, err)
	}
	found, err := CheckPorts(t.Context(), Config{Clusters: []Cluster{v}})
	if err != nil || len(found) != 1 || found[0].Refused || !strings.Contains(found[0].Error(), "set base-port: ") {
		t.Error(found, err)
	}
}
