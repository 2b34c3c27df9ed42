package barrier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Cluster is a way to read metadata offsets. Await retries after errors.
type Cluster interface {
	// Committed returns the offset of the active controller's metadata.
	Committed(context.Context) (int64, error)
	// Published returns the offset from which each live node serves requests, by node id. With an error,
	// it may return those that it could read.
	Published(context.Context) (map[int32]int64, error)
}

// Await waits until every live node has published the controller's current offset. If ctx ends first, the
// error names the nodes that lag.
func Await(ctx context.Context, c Cluster) error {
	var want int64
	if err := poll(ctx, func() (err error) {
		want, err = c.Committed(ctx)
		return err
	}); err != nil {
		return fmt.Errorf("cannot read the controller's metadata offset: %w", err)
	}
	return poll(ctx, func() error {
		published, err := c.Published(ctx)
		for _, id := range slices.Sorted(maps.Keys(published)) {
			if published[id] < want {
				err = errors.Join(err, fmt.Errorf("node %d has published metadata offset %d, but the controller had %d",
					id, published[id], want))
			}
		}
		return err
	})
}

// poll calls check until it returns nil or ctx ends.
func poll(ctx context.Context, check func() error) error {
	err := check()
	for pause := time.Millisecond; err != nil; pause = min(2*pause, 20*time.Millisecond) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		case <-time.After(pause):
		}
		// A check that ctx has interrupted says less than the previous one.
		if latest := check(); latest == nil || ctx.Err() == nil {
			err = latest
		}
	}
	return nil
}
