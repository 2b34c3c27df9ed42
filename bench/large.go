package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The phases in this file do the usual amount of work and then ten times as much, on brokers of
// their own. Their figures are costs for each piece of work, so a figure of the large size over the
// same figure of the usual size is 1 if the cost grows exactly with the work.

// usualSize and tenfold name the two sizes in the results.
const (
	usualSize   = "usual: "
	tenfoldSize = "tenfold: "
)

// maxGrowth is how much more each piece of work may cost at the large size. Less can be noise.
const maxGrowth = 1.2

// largeFigures has the bars of the phases in this file. They compare Weir with itself.
var largeFigures = slices.Concat(
	growthFigures("10,000 connections", "CPU us each", "KiB each"),
	growthFigures("10,000 members, classic", "CPU us each", "KiB each"),
	growthFigures("10,000 members, consumer", "CPU us each", "KiB each"),
	growthFigures("1,000,000 offsets", "CPU us each", "KiB each",
		"first OffsetFetch after kill -9 us each"),
	growthFigures("100,000 written partitions", "CPU us each", "KiB each",
		"first ListOffsets after kill -9 us each"),
	growthFigures("a partition of 100 GiB", "CPU us each", "KiB each", "start after kill -9 us each",
		"lookup us"),
	growthFigures(branchWork, "CPU us each"),
)

func growthFigures(work string, names ...string) (all []figure) {
	for _, name := range names {
		all = append(all, figure{
			work:     work,
			name:     tenfoldSize + name,
			divisor:  usualSize + name,
			ratio:    maxGrowth,
			weirOnly: true,
		})
	}
	return all
}

// compareSizes calls turn with a new broker for n and for 10*n pieces of work, and stores the
// results of both together. It leaves Kafka out: the bars do not need it, and it takes minutes to
// create the partitions.
func (s *suite) compareSizes(
	work string, n int, turn func(b *broker, n int) (result, error), set ...string,
) error {
	return s.repeatForEach(min(s.runs, 3), func(name string) error {
		if name == "kafka" {
			return nil
		}
		all := result{}
		for _, size := range []struct {
			name string
			n    int
		}{{usualSize, s.count(n)}, {tenfoldSize, s.count(10 * n)}} {
			r, err := s.runOnNewBroker(name, size.n, turn, set...)
			if err != nil {
				return fmt.Errorf("%s, %s%w", name, size.name, err)
			}
			for figure, value := range r {
				all[size.name+figure] = value
			}
		}
		s.addResult(work, name, all)
		return nil
	})
}

// runOnNewBroker calls turn with a new broker, which it removes afterwards.
func (s *suite) runOnNewBroker(
	name string, n int, turn func(*broker, int) (result, error), set ...string,
) (result, error) {
	b, err := s.startBroker(name, set...)
	if err != nil {
		return nil, err
	}
	defer s.discard(b)
	return turn(b, n)
}

// cost is the state of a broker before some work.
type cost struct {
	broker *broker
	cpu    float64
	memory float64
}

func measureCost(b *broker) (c cost, err error) {
	c.broker = b
	if c.cpu, err = b.cpu(); err != nil {
		return c, err
	}
	c.memory, err = b.ownMemory()
	return c, err
}

// perItem returns the processor time and the additional memory since c, for each of n pieces of
// work.
func (c cost) perItem(n int) (result, error) {
	cpu, err := c.broker.cpu()
	if err != nil {
		return nil, err
	}
	time.Sleep(settlePause) // the broker releases garbage
	memory, err := c.broker.ownMemory()
	return result{
		"CPU us each": (cpu - c.cpu) / float64(n) * 1e6,
		"KiB each":    (memory - c.memory) * 1024 / float64(n),
	}, err
}

// manyConnections measures clients that connect, ask for the versions of the broker, and stay.
func (s *suite) manyConnections() error {
	return s.compareSizes("10,000 connections", 1000, func(b *broker, n int) (result, error) {
		c, err := measureCost(b)
		if err != nil {
			return nil, err
		}
		for range n {
			w, err := dial(b)
			if err != nil {
				return nil, err
			}
			defer w.close()
			if _, err := w.call(kmsg.NewPtrApiVersionsRequest(), 2); err != nil {
				return nil, err
			}
		}
		return c.perItem(n)
	})
}

// largeGroups measures a group whose members join at once, and then one leaves. The members of the
// large group wait ten times as long between heartbeats, so that both groups send as many a second.
func (s *suite) largeGroups() error {
	for _, protocol := range []string{"classic", "consumer"} {
		err := s.compareSizes("10,000 members, "+protocol, 1000,
			func(b *broker, n int) (result, error) {
				partitions := n * 9 / 10 // Kafka creates at most 9,999 at once
				g, err := newGroup(b, protocol, partitions, rebalancePause*time.Duration(n)/1000)
				if err != nil {
					return nil, err
				}
				members, closeAll, err := g.newMembers(protocol, n)
				if err != nil {
					return nil, err
				}
				defer closeAll()
				c, err := measureCost(b)
				if err != nil {
					return nil, err
				}
				joined, left, err := joinThenLeave(members, partitions)
				if err != nil {
					return nil, err
				}
				r, err := c.perItem(n)
				r["join us each"] = joined * 1000 / float64(n)
				r["one leaves us each"] = left * 1000 / float64(n)
				return r, err
			}, fmt.Sprint("group.consumer.max.size=", s.count(10_000)),
			// A classic group is a single record, with all its members.
			"message.max.bytes=10000000")
		if err != nil {
			return err
		}
	}
	return nil
}

// manyOffsets measures committed offsets: 100 partitions for each of 1,000 groups and then of
// 10,000 groups, so a million in all.
func (s *suite) manyOffsets() error {
	const topic, partitions = "committed", 100
	return s.compareSizes("1,000,000 offsets", 1000, func(b *broker, n int) (result, error) {
		groups := numberedNames("group-%05d", n)
		if err := prepareCommits(b, topic, partitions, groups[:min(n, 500)]); err != nil {
			return nil, err
		}
		c, err := measureCost(b)
		if err != nil {
			return nil, err
		}
		if err := commitOnce(b, topic, partitions, groups); err != nil {
			return nil, err
		}
		r, err := c.perItem(n * partitions)
		if err != nil {
			return nil, err
		}
		again, err := measureRestart(b, "OffsetFetch", func() error {
			return awaitOffsets(b, topic, partitions, groups)
		})
		if err != nil {
			return nil, err
		}
		ms := again["first OffsetFetch after kill -9 ms"]
		r["first OffsetFetch after kill -9 us each"] = ms * 1000 / float64(n*partitions)
		return r, nil
	})
}

// commitOnce commits one offset for each partition and group: the group's place in groups.
func commitOnce(b *broker, topic string, partitions int, groups []string) error {
	commits, err := commitConcurrently(b, topic, partitions,
		func(client, i int) (string, int64, bool) {
			g := i*committers + client
			if g >= len(groups) {
				return "", 0, false
			}
			return groups[g], int64(g), true
		})
	if err == nil && commits != len(groups) {
		err = fmt.Errorf("%d of %d commits succeeded", commits, len(groups))
	}
	return err
}

// longLog measures one partition with as many files as 10 GiB and 100 GiB have. Its segments have
// 1 MiB, and not the 64 MiB of Weir's largest, so that the disk is large enough.
func (s *suite) longLog() error {
	const topic, segment = "long", mib
	return s.compareSizes("a partition of 100 GiB", 160, func(b *broker, n int) (result, error) {
		if err := createTopic(b, topic, 1, fmt.Sprint("segment.bytes=", segment)); err != nil {
			return nil, err
		}
		if err := awaitReady(b, topic, 1); err != nil {
			return nil, err
		}
		c, err := measureCost(b)
		if err != nil {
			return nil, err
		}
		// A Fetch returns at least one batch. Large ones would hide the cost of finding them.
		if _, err := s.produce(b, topic, int64(n)*segment, 1024,
			kgo.ProducerBatchMaxBytes(32<<10)); err != nil {
			return nil, err
		}
		r, err := c.perItem(n)
		if err != nil {
			return nil, err
		}
		if err := b.stop(false); err != nil {
			return nil, err
		}
		ms, err := timedStart(b, topic, 1)
		if err != nil {
			return nil, err
		}
		r["start after kill -9 us each"] = ms * 1000 / float64(n)
		r["lookup us"], err = lookUp(b, topic, int64(2*n), int64(n)*segment/1024)
		return r, err
	})
}

// lookUp reads single batches all over a partition, and returns the broker's processor time for
// each Fetch in microseconds.
func lookUp(b *broker, topic string, rounds, records int64) (float64, error) {
	w, err := dial(b)
	if err != nil {
		return 0, err
	}
	defer w.close()
	q := kmsg.NewPtrFetchRequest()
	q.ReplicaID = -1
	q.MaxBytes = 1
	q.SessionEpoch = -1
	t := kmsg.NewFetchRequestTopic()
	p := kmsg.NewFetchRequestTopicPartition()
	t.Topic = topic
	p.CurrentLeaderEpoch = -1
	p.PartitionMaxBytes = 1
	t.Partitions = append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	const stride = 7919 // a prime number, so that the offsets are all over the log
	before, err := b.cpu()
	if err != nil {
		return 0, err
	}
	for i := range rounds {
		q.Topics[0].Partitions[0].FetchOffset = i * stride % records
		response, err := w.call(q, 11)
		if err != nil {
			return 0, err
		}
		got := response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 || len(got.RecordBatches) == 0 {
			return 0, fmt.Errorf("fetch at offset %d: error code %d, %d bytes",
				q.Topics[0].Partitions[0].FetchOffset, got.ErrorCode, len(got.RecordBatches))
		}
	}
	after, err := b.cpu()
	return (after - before) / float64(rounds) * 1e6, err
}
