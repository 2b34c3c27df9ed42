package handshake

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestStepsExtendAllTimeouts(t *testing.T) {
	const roundTrip = 300 * time.Millisecond
	for steps, want := range map[int]time.Duration{0: time.Second, 7: time.Second + 9*roundTrip, 99: time.Second + maxExtension} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			outer, cancelOuter := WithTimeout(t.Context(), time.Second)
			defer cancelOuter()
			inner, cancelInner := WithTimeout(outer, 2*time.Second)
			defer cancelInner()
			ctx, cancel := context.WithCancel(inner)
			defer cancel()
			for range steps {
				select {
				case <-time.After(roundTrip):
					Completed(ctx, roundTrip)
					Completed(ctx, roundTrip) // a concurrent handshake
				case <-ctx.Done():
				}
			}
			<-ctx.Done()
			if took := time.Since(began); took != want || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Errorf("%d steps: %v after %v of virtual time, want a timeout after %v", steps, ctx.Err(), took, want)
			}
		})
	}
}
