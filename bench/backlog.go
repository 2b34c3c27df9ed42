package main

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"
)

const (
	smallRestarted = "backlog of 1 KB batches, after a restart"
	largeRestarted = "backlog of 16 KB batches, after a restart"
	smallCold      = "backlog of 1 KB batches, cold cache"
	largeCold      = "backlog of 16 KB batches, cold cache"
	firstFetch     = "first Fetch ms"
)

// Backlogs have no bars, because the length prefixes in segments determine their cost: see the page.
var backlogFigures = []figure{
	{work: smallRestarted, name: "CPU s/GiB", quantile: 0.5},
	{work: largeRestarted, name: "CPU s/GiB", quantile: 0.5},
	{work: smallRestarted, name: peakRSS, quantile: 0.5},
	{work: smallCold, name: "MB/s", quantile: 0.5, higherIsBetter: true},
	{work: largeCold, name: "MB/s", quantile: 0.5, higherIsBetter: true},
	{work: largeCold, name: firstFetch, quantile: 0.5},
}

// readBacklog measures consumers that replay a topic. Weir is restarted before each run, so that it
// neither has written the batches nor has read them before. Kafka keeps running, because its reads do
// not depend on that, and a restart would discard its compiled code.
func (s *suite) readBacklog() error {
	return s.withBrokers(func(brokers []*broker) error {
		for _, w := range []struct {
			topic, cached, cold string
			size                int
		}{{"small", smallRestarted, smallCold, 1000}, {"large", largeRestarted, largeCold, 16_000}} {
			l := backlog{w.topic, 48, s.count(8 * mib / w.size), formatBatch(time.Now(), w.size, "")}
			for _, b := range brokers {
				if err := l.create(b); err != nil {
					return err
				}
				if _, err := l.replay(b, 40); err != nil { // a warm-up of the JVM
					return err
				}
			}
			err := s.takeTurns(brokers, w.cached, func(b *broker, _ int) (result, error) {
				if err := l.restartWeir(b); err != nil {
					return nil, err
				}
				return l.replay(b, 20)
			})
			if err == nil {
				err = s.takeTurns(brokers, w.cold, func(b *broker, _ int) (result, error) { return l.replayCold(b) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (l backlog) restartWeir(b *broker) error {
	if b.name == "kafka" {
		return nil
	}
	if err := b.stop(true); err != nil {
		return err
	}
	if err := b.start(); err != nil {
		return err
	}
	return awaitReady(b, l.topic, l.partitions)
}

// replay measures n concurrent consumers that each read the backlog once.
func (l backlog) replay(b *broker, n int) (result, error) {
	if err := b.resetPeakRSS(); err != nil {
		return nil, err
	}
	r, err := measureClients(b, n, len(l.batch), func(c *cheapClient) error {
		return c.consume(l, func() bool { return c.bytes < l.bytes() })
	})
	if err == nil {
		r[peakRSS], err = b.memory("VmHWM:")
	}
	return r, err
}

// replayCold measures one consumer that reads the backlog from the disk.
func (l backlog) replayCold(b *broker) (result, error) {
	if err := l.restartWeir(b); err != nil {
		return nil, err
	}
	files := 0
	err := filepath.WalkDir(b.dataDir(), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.HasPrefix(path, filepath.Join(b.dataDir(), l.topic+"-")) {
			return err
		}
		files++
		return evictFile(path)
	})
	if err != nil {
		return nil, err
	}
	if files < l.partitions {
		return nil, errors.New("cannot empty the page cache: the topic's files were not found")
	}
	var first time.Duration
	began := time.Now()
	r, err := measureClients(b, 1, len(l.batch), func(c *cheapClient) error {
		return c.consume(l, func() bool {
			if first == 0 {
				first = time.Since(began)
			}
			return c.bytes < l.bytes()
		})
	})
	if err == nil {
		r[firstFetch] = first.Seconds() * 1000
	}
	return r, err
}
