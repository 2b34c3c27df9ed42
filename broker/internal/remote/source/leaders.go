package source

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"weir/protocol"
)

// maxPartitions is the number of partitions in a request. More partitions take several requests, so
// that no request nears the limits of a broker.
const maxPartitions = 2000

// leaderRequest asks the leaders of some partitions for something.
type leaderRequest struct {
	partitions []TopicPartition
	// send asks one broker for some of the partitions, which are given by their index. It returns
	// those with an error that can pass. It is called by several goroutines at the same time, with
	// different partitions.
	send func(ctx context.Context, broker int32, which []int) (again []int, err error)
	// fail stores the error for a partition that cannot be asked for.
	fail func(i int, code protocol.Code)
}

// requestFromLeaders sends a request to all leaders, and again for the partitions whose leaders
// have changed or did not answer. After the Client's patience, a partition keeps its last error.
// The result is an error if a broker has never answered.
func (c *Client) requestFromLeaders(ctx context.Context, q *leaderRequest) error {
	left := make([]int, len(q.partitions))
	for i := range left {
		left[i] = i
	}
	first := true
	return c.retry(ctx, func() (done bool, err error) {
		if !first {
			if err := c.RefreshTopics(ctx, topicNames(q.partitions, left)); err != nil {
				return false, err
			}
		}
		first = false
		left, err = c.tryLeaders(ctx, q, left)
		return len(left) == 0, err
	})
}

// topicNames returns the topics of some partitions, each once.
func topicNames(all []TopicPartition, which []int) []string {
	names := map[string]bool{}
	for _, i := range which {
		names[all[i].Topic] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// tryLeaders sends one request to each leader, or several if it leads many partitions. It returns
// the partitions to ask for again.
func (c *Client) tryLeaders(
	ctx context.Context, q *leaderRequest, which []int,
) (again []int, err error) {
	byLeader := map[int32][]int{}
	for _, i := range which {
		l, err := c.Leader(q.partitions[i])
		switch {
		case errors.Is(err, protocol.TopicAuthorizationFailed):
			q.fail(i, protocol.TopicAuthorizationFailed)
		case err != nil:
			q.fail(i, protocol.UnknownTopicOrPartition)
		case l.Broker < 0:
			q.fail(i, protocol.LeaderNotAvailable)
			again = append(again, i)
		default:
			byLeader[l.Broker] = append(byLeader[l.Broker], i)
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for broker, all := range byLeader {
		wg.Go(func() {
			for some := range slices.Chunk(all, maxPartitions) {
				left, failure := q.send(ctx, broker, some)
				if failure != nil {
					left = some
				}
				mu.Lock()
				again = append(again, left...)
				err = errors.Join(err, failure)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	slices.Sort(again) // partitions of a topic stay together
	return again, err
}
