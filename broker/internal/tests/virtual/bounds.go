package virtual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"weir/internal/sys/budget"
)

// BaselineWithin is how long an idle cluster may keep what it no longer needs. Brokers close idle
// connections after up to 1.25 times connections.max.idle.ms.
const BaselineWithin = 15 * time.Minute

// usage counts what a cluster without clients holds: goroutines by their kind, and connectionEnds.
type usage map[string]int

const connectionEnds = "ends of connections"

// A goroutine that runs one of these functions is of that kind, whoever has started it.
const (
	callStream  = "weir/broker/internal/cluster/rpc.(*Calls).answerCalls"
	raftStream  = "weir/membership/stream.(*Listener).Deliver"
	raftReader  = "github.com/hashicorp/raft.(*NetworkTransport).handleConn"
	watchStream = "weir/broker/internal/cluster/rpc.WaitForEnd"
	lentStream  = "weir/membership/stream.(*Hub).keepReverse"
	gossipLink  = "weir/membership.(*transport).runLink"
	fetcher     = "weir/broker/internal/replication/replica.(*fetcher).run"
	connReader  = "weir/broker/internal/request/server.(*Server).serveConns"
	connWriter  = "weir/broker/internal/request/server.(*Server).runWriter"
)

// raftPool is how many idle streams Raft keeps to each address.
const raftPool = 3

// pool is a kind of goroutine whose number depends on the cluster's history.
type pool struct {
	limit int
	each  usage // what belongs to each of them
}

func (c *Cluster) pools() map[string]pool {
	n, dirs := len(c.nodes), 1
	if c.options.TwoDirs {
		dirs = 3 // replicas without a log have a fetcher of their own
	}
	return map[string]pool{
		callStream: {n * (8 + n), usage{connectionEnds: 2}}, // for forwarding, presence and each peer's findings
		raftReader: {n * (n - 1) * raftPool, usage{connectionEnds: 2, raftStream: 1}},
		lentStream: {n * (n - 1) * (raftPool + 3), nil}, // holds a stream of another kind that began during a start
		gossipLink: {n * (c.hosts - 1), nil},            // Serf remembers a failed address for a day
		fetcher:    {n * (n - 1) * dirs, usage{connectionEnds: 2, connReader: 1, connWriter: 1}},
	}
}

// usage omits what belongs to the goroutines of pools.
func (c *Cluster) usage() usage {
	u := goroutines()
	for _, n := range c.nodes {
		u[connectionEnds] += n.process.sockets.Connections()
	}
	for kind, p := range c.pools() {
		for part, n := range p.each {
			u[part] -= n * u[kind]
		}
	}
	return u
}

// goroutines counts the goroutines of the caller's bubble, except those that run the story.
func goroutines() usage {
	synctest.Wait()
	all, counts := stacks(), usage{}
	bubble := bubbleOf(all)
	if bubble == "" {
		panic("the stacks of this version of Go do not name their bubble")
	}
	for g := range bytes.SplitSeq(all, []byte("\n\n")) {
		if bubbleOf(g) == bubble && !bytes.Contains(g, []byte("virtual.play")) && !bytes.Contains(g, []byte("synctest.testingSynctestTest")) {
			counts[kindOf(string(g))]++
		}
	}
	return counts
}

// kindOf returns the innermost of the named functions, or else the outermost one outside package sync.
func kindOf(stack string) (kind string) {
	stack, _, _ = strings.Cut(stack, "\ncreated by ")
	for _, line := range strings.Split(stack, "\n")[1:] {
		switch function := line[:max(0, strings.LastIndexByte(line, '('))]; function {
		case callStream, watchStream, lentStream, raftStream, raftReader, gossipLink, fetcher, connReader, connWriter:
			return function
		case "", "sync.(*WaitGroup).Go.func1":
		default:
			kind = function
		}
	}
	return kind
}

// awaitBaseline needs a cluster with as many nodes as at the baseline.
func (c *Cluster) awaitBaseline(baseline usage) {
	// A pool notices that a stream has broken only when it uses the stream. Connections that still
	// have both ends get no such allowance, because their goroutines are counted.
	baseline[connectionEnds] += len(c.nodes) * (c.hosts - 1) * raftPool
	c.Await(BaselineWithin, "goroutines and connections return to their baseline", func(context.Context) error {
		var excess []string
		for kind, n := range c.usage() {
			if limit := max(0, baseline[kind], c.pools()[kind].limit); n > limit {
				excess = append(excess, fmt.Sprintf("%d %s, want at most %d", n, kind, limit))
			}
		}
		if slices.Sort(excess); len(excess) > 0 {
			return errors.New(strings.Join(excess, "; "))
		}
		return nil
	})
	c.Logf("back at the baseline")
}

// awaitSessionBaseline waits until only followers have fetch sessions.
func (c *Cluster) awaitSessionBaseline() {
	c.Await(BaselineWithin, "fetch sessions return to their baseline", func(context.Context) error {
		for _, id := range c.Brokers() {
			n, err := c.Metric(id, "kafka_server_fetchsessioncache_numincrementalfetchsessions")
			if c.Must(err); int(n) > c.pools()[fetcher].limit/len(c.nodes) {
				return fmt.Errorf("node %d has %v", id, n)
			}
		}
		return nil
	})
}

// checkReturned returns an error if a pool has reservations.
func checkReturned(pools ...*budget.Pool) (err error) {
	for _, p := range pools {
		if p.Used() != 0 {
			err = errors.Join(err, fmt.Errorf("%d of the %s budget are still reserved", p.Used(), p.Name()))
		}
	}
	return err
}
