package steady

import (
	"context"
	"time"
)

// Sleep waits for d. It returns the context's error if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 { // in a synctest bubble, concurrent selects on expired timers crash the race detector
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
