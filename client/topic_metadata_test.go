package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstResultPassesFrozenBrokers(t *testing.T) {
	for frozen, want := range []error{nil, nil, nil, context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var calls atomic.Int32
			_, err := firstResult(ctx, func() (int, error) {
				if int(calls.Add(1)) <= frozen {
					<-t.Context().Done()
				}
				return 0, nil
			})
			if !errors.Is(err, want) {
				t.Errorf("with %d frozen brokers: got the error %v, want %v", frozen, err, want)
			}
		})
	}
}
