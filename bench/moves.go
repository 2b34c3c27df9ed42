package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	moveWork = "a move of 1 GiB (Kafka has no default rate)"
	// moveRate is the default of cluster.balance.rate.
	moveRate = 64 * mib
)

var moveFigures = []figure{
	{work: moveWork, name: "ack p99 ms", divisor: "ack p99 ms without a move", quantile: 0.5, ratio: 2, weirOnly: true},
	{work: moveWork, name: "s", quantile: 0.5, weirOnly: true},
}

// moves measures a producer's latency while a broker copies a partition at the default rate, and
// without that, in turns. The producer writes to all brokers, with three replicas.
func (s *suite) moves() error {
	if earlierBinary != "" || !slices.Contains(s.names, "weir") {
		return fmt.Errorf("%w: only this version of Weir is measured", errSkipped)
	}
	const moved, steady, rate, size = "moved", "steady", 1000, 1024
	c, err := newCluster("weir", s.dir)
	if err != nil {
		return err
	}
	defer s.discard(c)
	if err := c.startAndWait(); err != nil {
		return err
	}
	if err := errors.Join(createTopic(c, moved, 1), createTopic(c, steady, 6)); err != nil {
		return err
	}
	bytes := s.bytes(gib)
	if _, err := s.produce(c, moved, bytes, size); err != nil {
		return err
	}
	client, err := producer(c, steady, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	setReplicas := func(n string) error {
		if out, err := exec.Command("bin/weir", "topics", "set-replicas", n, moved, "-b", c.nodes[0].addr()).CombinedOutput(); err != nil {
			return fmt.Errorf("weir topics set-replicas %s: %w\n%s", n, err, out)
		}
		return nil
	}
	records := max(1, int(rate*bytes/moveRate)) // the move cannot end before they are sent
	for run := range s.runs + 1 {
		if err := setReplicas("2"); err != nil {
			return err
		}
		time.Sleep(2 * time.Second) // the broker deletes the files one second later
		if err := pretouch(s.dir, bytes+gib); err != nil {
			return err
		}
		syscall.Sync() // or the kernel would write the previous copy during this run
		r := result{}
		for _, moving := range orderOfRun([]bool{false, true}, run) {
			name, ended := "ack p99 ms without a move", make(chan error, 1)
			if moving {
				name = "ack p99 ms"
				go func() {
					begin := time.Now()
					err := setReplicas("3")
					r["s"] = time.Since(begin).Seconds() * gib / float64(bytes)
					ended <- err
				}()
			} else {
				ended <- nil
			}
			acked, err := sendEvenly(client, records, rate, size)
			if err := errors.Join(err, <-ended); err != nil {
				return err
			}
			r[name] = quantile(acked, .99)
			syscall.Sync()
		}
		if run > 0 { // after a warm-up
			s.addResult(moveWork, "weir", r)
		}
	}
	return nil
}
