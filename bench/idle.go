package main

import (
	"time"
)

const (
	bothIdle = "three idle nodes"
	idleCPU  = "CPU ms/s"
)

// idleBesideKafka measures a cluster of each product, with 100 partitions and no clients.
func (s *suite) idleBesideKafka() error {
	return s.clusters(func(all []*cluster) error {
		for _, c := range all {
			if err := c.createIdleTopic(); err != nil {
				return err
			}
		}
		time.Sleep(time.Duration(s.seconds(60) * float64(time.Second))) // the JVM still compiles after its start
		for run := range s.runs {
			for _, c := range orderOfRun(all, run) {
				r, err := c.costPerSecond(s.seconds(10))
				if err != nil {
					return err
				}
				for _, b := range c.nodes {
					memory, err := b.rss()
					if err != nil {
						return err
					}
					r["RSS MiB"] += memory
				}
				s.addResult(bothIdle, c.name, r)
			}
		}
		return nil
	})
}

func (c *cluster) createIdleTopic() error {
	if err := createTopic(c, "idle", 100); err != nil {
		return err
	}
	return c.awaitLeaders(c.nodes[0], "idle", 100)
}

// costPerSecond returns the CPU time of all nodes in each of some seconds.
func (c *cluster) costPerSecond(seconds float64) (result, error) {
	m, err := beginMeasurement(c)
	if err != nil {
		return nil, err
	}
	time.Sleep(time.Duration(seconds * float64(time.Second))) // the measurement
	cpu, err := c.cpu()
	return result{idleCPU: (cpu - m.cpu) * 1000 / time.Since(m.start).Seconds()}, err
}
