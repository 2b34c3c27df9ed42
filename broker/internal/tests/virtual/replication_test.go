//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/memnet"
	"weir/internal/sys/budget"
)

// A follower finishes a large response although it keeps getting new partitions.
func TestNewTopicsOnSlowLink(t *testing.T) {
	Run(t, Options{Secure: true, Set: []string{"message.max.bytes=5000000"}}, func(c *Cluster) {
		c.CreateTopic("before", []int32{1, 2, 3})
		c.CreateTopic("during", []int32{1, 2, 3})
		c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: 40 * time.Millisecond, Bandwidth: 6_000_000})
		c.Produce(&kgo.Record{Topic: "before", Value: make([]byte, 4_000_000)})

		admin := kadm.NewClient(c.Client())
		go func() {
			tick := time.Tick(time.Second)
			for i := 0; ; i++ {
				if _, err := admin.CreateTopic(c.Context(), 3, 3, nil, fmt.Sprint("new-", i)); err != nil {
					c.Logf("%d topics were created: %v", i, err)
					return
				}
				<-tick
			}
		}()
		c.Sleep(5 * time.Second)
		c.Produce(&kgo.Record{Topic: "during", Value: make([]byte, 4_000_000)})
	})
}

func TestFetchSessionsReturnToBaseline(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(everything)
		admin := kadm.NewClient(c.Client())
		for range 30 {
			_, err := admin.CreateTopic(c.Context(), 3, 3, nil, "brief")
			c.Must(err)
			_, err = admin.DeleteTopic(c.Context(), "brief")
			c.Must(err)
		}
		c.Check()
	})
}

const (
	longRoundTrip = 80 * time.Millisecond
	longBandwidth = 12_000_000
)

// longLink is a cluster of two nodes whose topics node 1 leads.
type longLink struct {
	*Cluster
	client *kgo.Client
}

func runOnLongLink(t *testing.T, o Options, story func(longLink)) {
	o.Nodes = 2
	Run(t, o, func(c *Cluster) {
		l := longLink{c, c.Client(kgo.ProducerLinger(0))}
		c.CreateTopic("light", []int32{1, 2})
		l.setBandwidth(longBandwidth)
		for range 10 {
			l.latency("light")
		}
		story(l)
	})
}

func (c longLink) setBandwidth(n int) {
	c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: longRoundTrip / 2, Bandwidth: n})
}

// latency returns the round trips of a write with acks=all.
func (c longLink) latency(topic string, value ...byte) float64 {
	began := time.Now()
	c.Must(c.client.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
	return float64(time.Since(began)) / float64(longRoundTrip)
}

// fill writes megabytes to each of the first partitions of a topic, without waiting for the follower.
func (c longLink) fill(topic string, partitions int32, megabytes int) {
	client := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	value := make([]byte, 500_000)
	for p := range partitions {
		for range 2 * megabytes {
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Partition: p, Value: value}).FirstErr())
		}
	}
}

func (c longLink) metric(id int32, name string) float64 {
	n, err := c.Metric(id, name)
	c.Must(err)
	return n
}

func (c longLink) copied() float64 {
	return c.metric(2, "kafka_server_brokertopicmetrics_replicationbytesin_total")
}

func (c longLink) assign(topic string, partitions int32, replicas ...int32) {
	var moves kadm.AlterPartitionAssignmentsReq
	for p := range partitions {
		moves.Assign(topic, p, replicas)
	}
	results, err := kadm.NewClient(c.client).AlterPartitionAssignments(c.Context(), moves)
	c.Must(err)
	c.Must(results.Error())
}

func TestFollowerKeepsItsConnection(t *testing.T) {
	runOnLongLink(t, Options{Secure: true}, func(c longLink) {
		c.CreateTopic("moved", []int32{1})
		c.latency("moved")
		// A handshake would take five more round trips, and the idle request waits for sixty.
		expectQuickStart := func(when string) {
			c.Sleep(2 * time.Second) // until the follower is idle
			before := c.copied()
			c.assign("moved", 1, 1, 2)
			c.Sleep(4 * longRoundTrip) // two for the metadata, one to end the wait, one to fetch
			if c.copied() == before {
				c.Errorf("%s: the new replica has no records", when)
			}
			c.Sleep(time.Second) // until the replica has joined the ISR
			c.assign("moved", 1, 1)
		}
		expectQuickStart("beside another partition")
		expectQuickStart("in a later epoch")
		c.assign("light", 1, 1)
		expectQuickStart("after the last partition has left")
		c.Await(2*time.Minute, "the unused session ends with its connection", func(context.Context) error {
			if n := c.metric(1, "kafka_server_fetchsessioncache_numincrementalfetchsessions"); n > 0 {
				return fmt.Errorf("the leader has %v", n)
			}
			return nil
		})
	})
}

func TestLightTrafficTakesOneRoundTrip(t *testing.T) {
	runOnLongLink(t, Options{}, func(c longLink) {
		for pause := range 20 {
			c.Sleep(time.Duration(pause) * 10 * time.Millisecond) // at any time after the high watermark has moved
			if n := c.latency("light"); n > 1.2 {
				c.Errorf("a write took %.1f round trips", n)
			}
		}
	})
}

func TestOnePartitionFillsLongLink(t *testing.T) {
	for name, tc := range map[string]struct {
		options     Options
		least, most float64
	}{
		"default":      {Options{}, 0.85, 1},
		"memory limit": {Options{Limits: budget.Limits{Memory: 256 << 20}}, 0.55, 0.8},
		"configured":   {Options{Set: []string{"replica.fetch.max.bytes=1048576"}}, 0.4, 0.55},
	} {
		t.Run(name, func(t *testing.T) {
			runOnLongLink(t, tc.options, func(c longLink) {
				began := time.Now()
				c.fill("light", 1, 40)
				c.latency("light")
				if used := 40e6 / time.Since(began).Seconds() / longBandwidth; used < tc.least || used > tc.most {
					c.Errorf("%.2f of the link was used, want %v to %v", used, tc.least, tc.most)
				}
			})
		})
	}
}

func TestCatchUpDoesNotHoldBackOtherPartitions(t *testing.T) {
	runOnLongLink(t, Options{}, func(c longLink) {
		c.CreateTopic("large", []int32{1}, []int32{1}, []int32{1}, []int32{1}, []int32{1}, []int32{1})
		c.fill("large", 6, 10)
		c.assign("large", 6, 1, 2)
		value := make([]byte, 500_000) // does not fit into what a large partition leaves of a response
		for began := time.Now(); c.copied() < 60e6; {
			if n := c.latency("light", value...); n > 13 || time.Since(began) > 9*time.Second {
				c.Fatalf("a write took %.1f round trips, %v after the start", n, time.Since(began))
			}
		}
	})
}

func TestMovesKeepTheirRateOnLongLink(t *testing.T) {
	for _, side := range []string{"leader", "follower", "paced"} {
		t.Run(side, func(t *testing.T) {
			runOnLongLink(t, Options{Set: []string{"cluster.balance.rate=7000000"}}, func(c longLink) {
				c.CreateTopic("large", []int32{1})
				c.fill("large", 1, 30)
				c.fill("light", 1, 10) // the follower learns that the link is fast
				c.latency("light")
				before := c.copied()
				least, most := 1e6, 2.5e6
				if side == "paced" {
					least, most = 16e6, 23e6
					done := make(chan struct{})
					defer func() { <-done }()
					go func() { defer close(done); c.SetReplicas(2, "large") }()
				} else {
					admin, prefix := kadm.NewClient(c.client), side+".replication.throttled."
					_, err := admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: prefix + "rate", Value: new("500000")}}, 1, 2)
					c.Must(err)
					_, err = admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: prefix + "replicas", Value: new("*")}}, "large")
					c.Must(err)
					c.assign("large", 1, 1, 2)
				}
				for i := 0; i < 200 && c.copied() == before; i++ {
					c.Sleep(50 * time.Millisecond) // until the move starts
				}
				c.Sleep(3 * time.Second) // the measurement
				if n := c.copied() - before; n < least || n > most {
					c.Errorf("%v bytes were copied, want %v to %v", n, least, most)
				}
			})
		})
	}
}

// The follower must not wait for a response from the leader's old address.
func TestFollowerLeavesConnectionOfDeadLeader(t *testing.T) {
	Run(t, Options{Set: []string{"replica.socket.timeout.ms=600000", "replica.lag.time.max.ms=600000"}}, func(c *Cluster) {
		c.CreateTopic("before", []int32{3, 2})
		c.Crash(PowerFailure, 3)
		c.ChangeAddress(3)
		c.Start(3)
		c.AwaitInSync()
		c.CreateTopic("after", []int32{3, 2})
		c.Write("after", 1)
	})
}
