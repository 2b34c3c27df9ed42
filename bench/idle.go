package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// idleBaseline is the commit with which idle clusters are compared.
const idleBaseline = "a1cfec24"

const (
	bothIdle   = "three idle nodes"
	threeIdle  = "three idle nodes, 100 partitions"
	twelveIdle = "twelve idle nodes, 100 partitions"

	idleCPU      = "CPU ms/s"
	idleWakeUps  = "wake-ups/s"
	ofIdleBase   = " of " + idleBaseline
	ofThirty     = " of 30 nodes"
	idleSettling = 8 * time.Second // the voters are chosen, and the gossip about the start has ended
)

// The comparisons with idleBaseline have no bar: the timers of Raft and Serf determine them.
var idleFigures = []figure{
	{work: bothIdle, name: idleCPU, quantile: 0.5},
	{work: bothIdle, name: "RSS MiB", quantile: 0.5},
	idleFigure(threeIdle, idleCPU, idleCPU+ofIdleBase, 0),
	idleFigure(threeIdle, idleWakeUps, idleWakeUps+ofIdleBase, 0),
	idleFigure(twelveIdle, idleCPU, idleCPU+ofIdleBase, 0),
	idleFigure(twelveIdle, idleWakeUps, idleWakeUps+ofIdleBase, 0),
	idleFigure(twelveIdle, idleCPU+ofThirty, idleCPU, 2.5),
	idleFigure(twelveIdle, idleWakeUps+ofThirty, idleWakeUps, 2.5),
}

func idleFigure(work, name, divisor string, ratio float64) figure {
	return figure{work: work, name: name, divisor: divisor, ratio: ratio, quantile: 0.5, weirOnly: true}
}

// idleSetup is a cluster to measure. suffix follows the names of its values.
type idleSetup struct {
	nodes    int
	baseline bool
	suffix   string
}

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

func (s *suite) idleCluster() error {
	return s.compareIdle(threeIdle, idleSetup{3, false, ""}, idleSetup{3, true, ofIdleBase})
}

func (s *suite) largeIdleClusters() error {
	return s.compareIdle(twelveIdle, idleSetup{12, false, ""}, idleSetup{12, true, ofIdleBase},
		idleSetup{30, false, ofThirty})
}

// compareIdle measures the clusters one at a time, because busy cores make wake-ups cheaper.
func (s *suite) compareIdle(work string, setups ...idleSetup) error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: the phase compares with %s by itself", errSkipped, idleBaseline)
	}
	baseline, err := buildCommit(s.dir, idleBaseline)
	if err != nil {
		return err
	}
	for run := range s.runs {
		r := result{}
		for _, setup := range orderOfRun(setups, run) {
			program := ""
			if setup.baseline {
				program = baseline
			}
			cost, err := s.measureIdle(program, setup.nodes)
			if err != nil {
				return fmt.Errorf("%d nodes: %w", setup.nodes, err)
			}
			for name, value := range cost {
				r[name+setup.suffix] = value
			}
		}
		s.addResult(work, "weir", r)
	}
	return nil
}

// measureIdle returns what a new cluster with 100 partitions of three replicas costs without clients.
func (s *suite) measureIdle(program string, nodes int) (result, error) {
	c := &cluster{name: "weir"}
	defer s.discard(c)
	for id := 1; id <= nodes; id++ {
		b, err := newBroker(c.name, s.dir, fmt.Sprintf("node.id=%d", id), "default.replication.factor=3")
		if err != nil {
			return nil, err
		}
		b.program, c.nodes = program, append(c.nodes, b)
		if id > 1 {
			b.settings = append(b.settings, "cluster.join="+c.nodes[0].addr())
		}
		if err := b.start(); err != nil {
			return nil, err
		}
		if err := awaitReady(b, "", 0); err != nil {
			return nil, err
		}
	}
	if err := c.awaitAll(); err != nil {
		return nil, err
	}
	if err := c.createIdleTopic(); err != nil {
		return nil, err
	}
	time.Sleep(idleSettling) // no event reports when the cluster has become idle
	return c.costPerSecond(s.seconds(20))
}

func (c *cluster) createIdleTopic() error {
	if err := createTopic(c, "idle", 100); err != nil {
		return err
	}
	return c.awaitLeaders(c.nodes[0], "idle", 100)
}

// costPerSecond returns the rates of the values of costSoFar during some seconds.
func (c *cluster) costPerSecond(seconds float64) (result, error) {
	before, err := c.costSoFar()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	time.Sleep(time.Duration(seconds * float64(time.Second))) // the measurement
	cost, err := c.costSoFar()
	seconds = time.Since(began).Seconds()
	for name := range cost {
		cost[name] = (cost[name] - before[name]) / seconds
	}
	return cost, err
}

// costSoFar returns the CPU time in ms and the voluntary context switches of all nodes' threads.
func (c *cluster) costSoFar() (result, error) {
	cpu, err := c.cpu()
	if err != nil {
		return nil, err
	}
	cost := result{idleCPU: cpu.total() * 1000}
	for _, b := range c.nodes {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", b.cmd.Process.Pid))
		if err != nil {
			return nil, err
		}
		for _, thread := range threads {
			status, err := b.proc(filepath.Join("task", thread.Name(), "status"))
			if err != nil {
				return nil, err
			}
			_, rest, _ := strings.Cut(status, "\nvoluntary_ctxt_switches:")
			text, _, _ := strings.Cut(rest, "\n")
			switches, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			if err != nil {
				return nil, fmt.Errorf("context switches of a thread: %w", err)
			}
			cost[idleWakeUps] += switches
		}
	}
	return cost, nil
}
