package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failure is a way in which the leader of a partition fails, and the number of runs. Kafka has
// fewer runs, because each takes it up to half a minute.
type failure struct {
	work        string
	topic       string
	runs, kafka int
	// The leader is also the active controller, so the cluster must elect a new controller first.
	controller bool
	inject     func(c *cluster, topic string, leader *broker) (result, error)
}

var failures = []failure{
	{"kill -9 of a leader", "killed", 10, 3, false, measureKill},
	{"kill -9 of a leader that is the controller", "both", 10, 3, true, measureKill},
	{"SIGTERM of a leader", "ended", 5, 3, false, measureTerm},
	{"SIGSTOP of a leader", "halted", 3, 3, false, measureStop},
}

// failover measures how long a partition is unavailable after its leader fails.
func (s *suite) failover() error {
	return s.clusters(func(all []*cluster) error {
		for _, f := range failures {
			for run := range s.count(f.runs) {
				for _, c := range all {
					if c.name == "kafka" && run >= s.count(f.kafka) {
						continue
					}
					r, err := f.runOnce(c, fmt.Sprintf("%s-%d", f.topic, run))
					if err != nil {
						return fmt.Errorf("%s, %s: %w", c.name, f.work, err)
					}
					s.addResult(f.work, c.name, r)
				}
			}
		}
		return nil
	})
}

// runOnce runs the failure once, and returns when all brokers run again with all replicas in sync.
func (f *failure) runOnce(c *cluster, topic string) (result, error) {
	leader, err := c.controller()
	if err != nil {
		return nil, err
	}
	if !f.controller {
		leader = leader%clusterSize + 1
	}
	if err := c.createTopicLedBy(topic, leader); err != nil {
		return nil, err
	}
	r, err := f.inject(c, topic, c.nodes[leader-1])
	if err != nil {
		return nil, err
	}
	return r, c.awaitAll()
}

func measureKill(c *cluster, topic string, leader *broker) (result, error) {
	return measureSignal(syscall.SIGKILL, c, topic, leader)
}

func measureTerm(c *cluster, topic string, leader *broker) (result, error) {
	return measureSignal(syscall.SIGTERM, c, topic, leader)
}

// measureSignal sends a signal that ends the leader while a client produces, and then restarts the
// leader.
func measureSignal(signal syscall.Signal, c *cluster, topic string, leader *broker) (result, error) {
	gap, err := longestGap(c, topic, func() { leader.signal(signal) })
	if err != nil {
		return nil, err
	}
	if err := leader.wait(); err != nil {
		return nil, err
	}
	return result{"longest gap between acks ms": gap}, leader.start()
}

// measureStop stops the leader with SIGSTOP, so that its connections stay open. A client on such a
// connection would measure its own timeout, so another broker is polled for the new leader.
func measureStop(c *cluster, topic string, leader *broker) (result, error) {
	begin := time.Now()
	leader.signal(syscall.SIGSTOP)
	defer leader.signal(syscall.SIGCONT)
	err := poll(c.otherThan(leader), func(w *wire) (bool, error) { return c.hasOtherLeader(w, topic, leader) })
	return result{"another leader ms": milliseconds(time.Since(begin))}, err
}

// hasOtherLeader reports whether another broker than old leads the only partition of a topic.
func (c *cluster) hasOtherLeader(w *wire, topic string, old *broker) (bool, error) {
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := w.call(metadata, 8)
	if err != nil {
		return false, err
	}
	now := response.(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader
	return now > 0 && c.nodes[now-1] != old, nil
}

// acks records the longest time between two acknowledgements.
type acks struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
	failure error
}

// noteAck is the callback of the producer.
func (a *acks) noteAck(_ *kgo.Record, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.longest = max(a.longest, now.Sub(a.last))
	a.last = now
	if err != nil && a.failure == nil {
		a.failure = err
	}
}

// resetLongest discards the gaps measured so far.
func (a *acks) resetLongest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.longest = 0
}

// areArriving reports whether acknowledgements are arriving.
func (a *acks) areArriving() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.last) < 50*time.Millisecond
}

// longestGap produces a record every two milliseconds, calls happen, and returns the longest time
// without an acknowledgement since then, in milliseconds. It produces while happen runs, and for
// some seconds after that. The client retries after 10 ms, so that its backoff hardly counts.
func longestGap(c *cluster, topic string, happen func()) (float64, error) {
	const before, after = time.Second, 3 * time.Second
	client, err := producer(c, topic, kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration {
			return 10 * time.Millisecond
		}))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	a := acks{last: time.Now()}
	send := func(until func(passed time.Duration) bool) {
		t := time.NewTicker(2 * time.Millisecond)
		defer t.Stop()
		for begin := time.Now(); !until(time.Since(begin)); <-t.C {
			client.Produce(context.Background(), &kgo.Record{Value: payload[:100]}, a.noteAck)
		}
	}
	send(func(passed time.Duration) bool { return passed > before && a.areArriving() })
	a.resetLongest()
	var happened atomic.Bool
	go func() {
		happen()
		happened.Store(true)
	}()
	send(func(time.Duration) bool { return happened.Load() })
	send(func(passed time.Duration) bool {
		return passed > after && a.areArriving() || passed > maxWait
	})
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err = client.Flush(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	return milliseconds(a.longest), errors.Join(err, a.failure)
}
