package probe

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTrafficAndProbes(t *testing.T) {
	for name, c := range map[string]struct {
		result               error
		whileBusy, whileMute int // failures
	}{
		"healthy":              {nil, 0, 0},
		"new connections fail": {errors.New("certificate has expired"), 0, 1},
		"another node":         {ErrWrongNode, 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var probes atomic.Int32
			p := New(Config{
				Targets: func() ([]Target, []int32) { return []Target{{ID: 2}}, nil },
				Probe:   func(context.Context, Target) error { probes.Add(1); return c.result },
				Changed: func() {},
				Log:     slog.New(slog.DiscardHandler),
			})
			if r := p.Report(2); len(r.Unverified) != 1 {
				t.Errorf("%s: before the first probe: %+v", name, r)
			}
			go p.Run(t.Context())
			near, far := net.Pipe()
			defer far.Close()
			go func() { _, _ = io.Copy(io.Discard, p.Observe(2, near)) }() // until far is closed
			for range 12 {
				if _, err := far.Write([]byte{0}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second) // virtual time: an idle follower's wait
			}
			if r := p.Report(2); len(r.Failures) != c.whileBusy || len(r.Unverified) > 0 || c.whileBusy == 0 && probes.Load() > 2 {
				t.Errorf("%s: with traffic: %+v after %d probes", name, r, probes.Load())
			}
			time.Sleep(10 * time.Second) // virtual time: the connection is silent
			if r := p.Report(2); len(r.Failures) != c.whileMute {
				t.Errorf("%s: after a silence: %+v", name, r)
			}
		})
	}
}
