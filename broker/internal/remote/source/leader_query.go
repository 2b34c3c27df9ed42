package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// question asks the leaders of some partitions for a value of each partition.
type question[T any] struct {
	name       string // of the request, for errors
	partitions []TopicPartition
	// newRequest returns the request for some of the partitions, which are given by their index.
	newRequest func(which []int) kmsg.Request
	// read calls answer for each partition in a response.
	read func(r kmsg.Response, answer func(TopicPartition, protocol.Code, T))
	// failure returns the value of a partition whose leader cannot be asked.
	failure func(code protocol.Code) T
}

// askLeaders returns the values of all partitions, in the order of the question.
func askLeaders[T any](ctx context.Context, c *Client, q *question[T]) ([]T, error) {
	results := make([]T, len(q.partitions))
	err := c.requestFromLeaders(ctx, &leaderRequest{
		partitions: q.partitions,
		fail:       func(i int, code protocol.Code) { results[i] = q.failure(code) },
		send: func(ctx context.Context, broker int32, which []int) (again []int, err error) {
			resp, err := c.request(ctx, broker, q.newRequest(which))
			if err != nil {
				return nil, err
			}
			left := newAnswers(q.partitions, which)
			q.read(resp, func(p TopicPartition, code protocol.Code, value T) {
				i := left.find(p)
				if i < 0 {
					return
				}
				results[i] = value
				if code.Retriable() {
					again = append(again, i)
				}
			})
			return again, left.checkComplete(q.name)
		},
	})
	return results, err
}

// answers finds the partitions of a response among those of the request.
type answers struct {
	left map[TopicPartition]int
}

func newAnswers(all []TopicPartition, which []int) answers {
	a := answers{make(map[TopicPartition]int, len(which))}
	for _, i := range which {
		a.left[all[i]] = i
	}
	return a
}

// find returns the index of a partition, or -1 if the request does not have it or the response had
// it before.
func (a answers) find(p TopicPartition) int {
	i, ok := a.left[p]
	if !ok {
		return -1
	}
	delete(a.left, p)
	return i
}

// checkComplete returns an error if the response lacks a partition.
func (a answers) checkComplete(name string) error {
	for p := range a.left {
		return fmt.Errorf("%w: the %s response is missing %s-%d", protocol.ErrMalformed, name, p.Topic,
			p.Partition)
	}
	return nil
}
