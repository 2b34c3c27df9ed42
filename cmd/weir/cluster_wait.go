package main

import (
	"context"
	"fmt"
	"time"

	"weir/internal/report/status"
	"weir/internal/sys/steady"
)

const (
	statusPause = 250 * time.Millisecond
	// statusGrace lets the last attempt finish after the wait, so that it finds the reason. The bootstrap
	// servers share it, and each can take a handshake and five seconds to reveal that there is no controller.
	statusGrace = 30 * time.Second
)

// awaitInSync reads the status until it proves that all replicas are in sync. It also retries after
// errors, because the broker may be restarting.
func awaitInSync(
	ctx context.Context, wait time.Duration, read func(context.Context) (*status.Cluster, error),
) (*status.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, max(wait, 0)+statusGrace)
	defer cancel()
	for end := time.Now().Add(wait); ; {
		s, err := read(ctx)
		if err == nil {
			err = status.CheckInSync(s)
		}
		if err == nil {
			return s, nil
		}
		if left := time.Until(end); left <= 0 || steady.Sleep(ctx, min(left, statusPause)) != nil {
			return nil, fmt.Errorf("the cluster is not known to be in sync after %v: %w", wait, err)
		}
	}
}
