package client

import (
	"context"
	"fmt"
	"time"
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
	ctx context.Context, timeout time.Duration, brokers []Node, ask func(context.Context, int32) (T, error),
) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return askEach(ctx, brokers, func(id int32) (T, error) { return ask(ctx, id) })
}

// joinInLine is errors.Join without a line break.
func joinInLine(a, b error) error {
	if a == nil {
		return b
	}
	return fmt.Errorf("%w; %w", a, b)
}
