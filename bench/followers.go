package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inRack is a cluster whose clients are in a rack.
type inRack struct {
	*cluster
	rack string
}

func (c inRack) options() []kgo.Opt { return append(c.cluster.options(), kgo.Rack(c.rack)) }

// followerReads measures the latency of a consumer that reads from a follower. The rate is low, so
// that no later record carries the high watermark to the follower.
func (s *suite) followerReads() error {
	rackOf := func(b *broker) string { return fmt.Sprint("rack-", b.port) }
	for _, name := range s.names {
		c, err := newClusterOn(name, s.dir, func(b *broker) error {
			b.settings = append(b.settings, "broker.rack="+rackOf(b),
				"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
			return nil
		})
		if err != nil {
			return err
		}
		if err := s.readInRack(inRack{c, rackOf(c.nodes[1])}); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// readInRack starts the cluster, measures a topic that broker 1 leads, and removes the cluster.
func (s *suite) readInRack(c inRack) error {
	defer s.discard(c.cluster)
	if err := c.startAndWait(); err != nil {
		return err
	}
	if err := c.createTopicLedBy("near", 1); err != nil {
		return err
	}
	for run := range s.runs + 1 { // the first is a warm-up
		r, err := s.latency(c, "near", 1, 100, max(2, s.seconds(10)))
		if err != nil {
			return err
		}
		if run > 0 {
			s.addResult("consumer at a follower, 1/s", c.name, r)
		}
	}
	return nil
}
