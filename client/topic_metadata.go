package client

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// askAnother is how long TopicMetadata waits for one broker.
const askAnother = time.Second

// TopicMetadata returns the metadata of a topic, also while a broker is frozen. kgo sends each
// request to the next broker, and ignores the context until a new connection has responded.
func (c *Client) TopicMetadata(ctx context.Context, name string) (kadm.TopicDetails, error) {
	return firstResult(ctx, func() (kadm.TopicDetails, error) {
		m, err := kadm.NewClient(c.Client).Metadata(ctx, name)
		addOfflineErrors(m)
		return m.Topics, err
	})
}

// firstResult calls ask up to three times, askAnother apart, until a call returns or ctx ends.
func firstResult[T any](ctx context.Context, ask func() (T, error)) (value T, err error) {
	type result struct {
		value T
		err   error
	}
	const attempts = 3
	results := make(chan result, attempts)
	for attempt := 1; ; attempt++ {
		go func() {
			value, err := ask()
			results <- result{value, err}
		}()
		var again <-chan time.Time
		if attempt < attempts {
			again = time.After(askAnother)
		}
		select {
		case <-again:
		case r := <-results:
			return r.value, r.err
		case <-ctx.Done():
			return value, ctx.Err()
		}
	}
}
