package main

import (
	"fmt"
	"time"
)

const distantWork = "three replicas, 20 ms apart"

// clusters starts a cluster of each product, one after the other, and calls work with all of them.
// It removes them afterwards.
func (s *suite) clusters(work func([]*cluster) error) error {
	var all []*cluster
	for _, name := range s.names {
		c, err := newCluster(name, s.dir)
		if err != nil {
			return err
		}
		defer s.discard(c)
		if err := c.startAndWait(); err != nil {
			return err
		}
		all = append(all, c)
	}
	return work(all)
}

// startAndWait starts a cluster, and returns when every broker lists all brokers.
func (c *cluster) startAndWait() error {
	if err := c.start(); err != nil {
		return err
	}
	return c.awaitAll()
}

// takeClusterTurns calls turn for one cluster after the other: first as a warm-up, which does not
// count, and then s.runs times. Each call gets a new topic whose replicas are all in sync.
func (s *suite) takeClusterTurns(
	all []*cluster, work string, partitions int,
	turn func(c *cluster, topic string) (result, error),
) error {
	for run := range s.runs + 1 {
		for _, c := range orderOfRun(all, run) {
			topic := fmt.Sprintf("topic-%d-%d", partitions, run)
			if err := createTopic(c, topic, partitions); err != nil {
				return err
			}
			if err := c.awaitLeaders(c.nodes[0], topic, partitions); err != nil {
				return err
			}
			r, err := turn(c, topic)
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			if err := deleteTopic(c, topic); err != nil {
				return err
			}
			if run > 0 {
				s.addResult(work, c.name, r)
			}
		}
	}
	return nil
}

// replication measures the cost of three replicas, at full speed and at a constant rate.
func (s *suite) replication() error {
	return s.clusters(func(all []*cluster) error {
		err := s.takeClusterTurns(all, "three replicas, produce 1 KiB", 6,
			func(c *cluster, topic string) (result, error) {
				return s.produce(c, topic, s.bytes(gib), 1024)
			})
		if err != nil {
			return err
		}
		return s.takeClusterTurns(all, "three replicas, 1,000/s of 100 B", 1,
			func(c *cluster, topic string) (result, error) {
				return s.latency(c, topic, 1000, 100, s.seconds(8))
			})
	})
}

// clusterStart measures the time from the start of three processes with empty folders until each
// broker lists all three.
func (s *suite) clusterStart() error {
	return s.forEachBroker(func(name string) error {
		c, err := newCluster(name, s.dir)
		if err != nil {
			return err
		}
		defer s.discard(c)
		begin := time.Now()
		if err := c.startAndWait(); err != nil {
			return err
		}
		s.addResult("three brokers start, empty", name, result{"ms": milliseconds(time.Since(begin))})
		return nil
	})
}
