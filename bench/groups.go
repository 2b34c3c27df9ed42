package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rebalancePause is the pause of members between heartbeats during a rebalance. It is short, and
// all members send a heartbeat right after a member has left, because the benchmark measures the
// broker and not the interval of its clients. For the same reason, neither broker waits before the
// first rebalance (see broker.go) or between two assignments, where the default is one second.
const rebalancePause = 20 * time.Millisecond

// groups measures a group of 1,000 members that join at once, and then one leaves. Each measurement
// ends when all members have their partitions.
func (s *suite) groups() error {
	return s.withBrokers(func(brokers []*broker) error {
		for _, protocol := range []string{"classic", "consumer"} {
			err := s.takeTurns(brokers, "1,000 members, "+protocol,
				func(b *broker, run int) (result, error) {
					return s.joinAndLeave(b, protocol, run, s.count(1000))
				})
			if err != nil {
				return err
			}
		}
		return nil
	}, "group.consumer.assignment.interval.ms=0")
}

// joinThenLeave lets all members join at once, and then the last member leave. It returns how long
// each change takes, in milliseconds.
func joinThenLeave(members []member, partitions int) (joined, left float64, err error) {
	n := len(members)
	if joined, err = newRebalance(n, partitions).run(members, time.Now()); err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	if err = members[n-1].leave(); err != nil {
		return 0, 0, err
	}
	left, err = newRebalance(n-1, partitions).run(members[:n-1], begin)
	return joined, left, err
}

func (s *suite) joinAndLeave(b *broker, protocol string, run, n int) (result, error) {
	g, err := newGroup(b, fmt.Sprintf("%s-%d", protocol, run), n, rebalancePause)
	if err != nil {
		return nil, err
	}
	members, closeAll, err := g.newMembers(protocol, n)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	r := result{}
	if r["all join ms"], r["one leaves ms"], err = joinThenLeave(members, n); err != nil {
		return nil, err
	}
	for _, m := range members[:n-1] {
		if err := m.leave(); err != nil {
			return nil, err
		}
	}
	return r, deleteTopic(b, g.topic)
}

// committer commits the same offset for some partitions, for a group without members.
type committer struct {
	*wire
	request *kmsg.OffsetCommitRequest
}

func newCommitter(b *broker, topic string, partitions int) (*committer, error) {
	w, err := dial(b)
	if err != nil {
		return nil, err
	}
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Generation = -1
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	for p := range partitions {
		one := kmsg.NewOffsetCommitRequestTopicPartition()
		one.Partition = int32(p)
		one.LeaderEpoch = -1
		t.Partitions = append(t.Partitions, one)
	}
	q.Topics = append(q.Topics, t)
	return &committer{w, q}, nil
}

func (c *committer) commit(group string, offset int64) error {
	c.request.Group = group
	partitions := c.request.Topics[0].Partitions
	for i := range partitions {
		partitions[i].Offset = offset
	}
	response, err := c.call(c.request, 9)
	if err != nil {
		return err
	}
	for _, p := range response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("OffsetCommit: %w", err)
		}
	}
	return nil
}

// committers is the number of clients that commit at the same time.
const committers = 100

// commitConcurrently commits offsets on 100 connections. Each connection calls next for the group
// and the offset of its next commit, until next returns more == false.
func commitConcurrently(
	b *broker, topic string, partitions int,
	next func(client, i int) (group string, offset int64, more bool),
) (commits int, err error) {
	var all sync.WaitGroup
	counts := make([]int, committers)
	failures := make([]error, committers)
	for client := range committers {
		c, err := newCommitter(b, topic, partitions)
		if err != nil {
			return 0, err
		}
		defer c.close()
		all.Go(func() {
			for {
				group, offset, more := next(client, counts[client])
				if !more {
					return
				}
				if failures[client] = c.commit(group, offset); failures[client] != nil {
					return
				}
				counts[client]++
			}
		})
	}
	all.Wait()
	for _, n := range counts {
		commits += n
	}
	return commits, errors.Join(failures...)
}

func prepareCommits(b *broker, topic string, partitions int, groups []string) error {
	if err := createTopic(b, topic, partitions); err != nil {
		return err
	}
	if err := awaitReady(b, topic, partitions); err != nil {
		return err
	}
	w, err := dial(b)
	if err != nil {
		return err
	}
	defer w.close()
	return w.awaitCoordinator(groups...)
}

func numberedNames(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

// awaitOffsets polls with an OffsetFetch of 50 groups until the broker returns all their offsets.
// Together, the groups use most partitions of the internal topic.
func awaitOffsets(b *broker, topic string, partitions int, groups []string) error {
	q := kmsg.NewPtrOffsetFetchRequest()
	want := map[string]int64{}
	for i := range 50 {
		g := i * len(groups) / 50
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group = groups[g]
		want[one.Group] = int64(g)
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic = topic
		for p := range partitions {
			t.Partitions = append(t.Partitions, int32(p))
		}
		one.Topics = append(one.Topics, t)
		q.Groups = append(q.Groups, one)
	}
	return poll(b, func(w *wire) (bool, error) {
		response, err := w.call(q, 8)
		if err != nil {
			return false, nil // the broker is still starting
		}
		for _, g := range response.(*kmsg.OffsetFetchResponse).Groups {
			switch err := kerr.ErrorForCode(g.ErrorCode); {
			case errors.Is(err, kerr.CoordinatorLoadInProgress),
				errors.Is(err, kerr.NotCoordinator), errors.Is(err, kerr.CoordinatorNotAvailable):
				return false, nil
			case err != nil:
				return false, err
			}
			for _, p := range g.Topics[0].Partitions {
				if p.ErrorCode != 0 || p.Offset != want[g.Group] {
					return false, fmt.Errorf("group %s: got offset %d and error code %d, want "+
						"offset %d", g.Group, p.Offset, p.ErrorCode, want[g.Group])
				}
			}
		}
		return true, nil
	})
}
