package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// askEach calls ask for all brokers concurrently, and returns the results that have arrived when ctx is
// done. The error names the other brokers, on one line.
func askEach[T any](ctx context.Context, brokers []Node, ask func(id int32) (T, error)) (all []T, err error) {
	type result struct {
		value T
		err   error
	}
	results := make([]chan result, len(brokers))
	for i, b := range brokers {
		results[i] = make(chan result, 1)
		go func() {
			value, err := ask(b.ID)
			results[i] <- result{value, err}
		}()
	}
	for i, b := range brokers {
		r := result{err: errSilent}
		select {
		case r = <-results[i]:
		case <-ctx.Done(): // kgo ignores the context until a new connection has responded
			if len(results[i]) > 0 {
				r = <-results[i]
			}
		}
		if all = append(all, r.value); r.err != nil {
			err = joinInLine(err, fmt.Errorf("broker %d: %w", b.ID, r.err))
		}
	}
	return all, err
}

// askInStep is askEach with a timeout.
func askInStep[T any](
	ctx context.Context, c *Client, timeout time.Duration, brokers []Node, ask func(context.Context, int32) (T, error),
) ([]T, error) {
	ctx, cancel := c.WithTimeout(ctx, timeout)
	defer cancel()
	return askEach(ctx, brokers, func(id int32) (T, error) { return ask(ctx, id) })
}

// offlineBrokers returns an error that names the fenced brokers. Metadata omits them, so nobody asks
// them, and what they keep in memory is missing. The list comes from a broker that has just responded.
func (c *Client) offlineBrokers(ctx context.Context, responsive Node) error {
	q := kmsg.NewPtrDescribeClusterRequest()
	q.IncludeFencedBrokers = true
	lists, err := askInStep(ctx, c, detailTimeout, []Node{responsive},
		func(ctx context.Context, id int32) ([]kmsg.DescribeClusterResponseBroker, error) {
			answer, err := c.Broker(int(id)).RetriableRequest(ctx, q)
			if err != nil {
				return nil, err
			}
			resp := answer.(*kmsg.DescribeClusterResponse)
			return resp.Brokers, Failure(resp.ErrorCode, resp.ErrorMessage)
		})
	if err != nil {
		return fmt.Errorf("cannot list the offline brokers: %w", err)
	}
	for _, b := range lists[0] {
		if b.IsFenced {
			err = joinInLine(err, fmt.Errorf("broker %d: it is offline", b.NodeID))
		}
	}
	return err
}

// joinInLine is errors.Join without a line break.
func joinInLine(a, b error) error {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return fmt.Errorf("%w; %w", a, b)
}

var errSilent = errors.New("no response")
