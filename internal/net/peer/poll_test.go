package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
)

// An outdated poll still waits for its response. Times are virtual seconds.
func TestPollEndsOnlyInSilence(t *testing.T) {
	for name, tc := range map[string]struct {
		outdatedAt, respondsAt, eachByte, endsAt time.Duration
		want                                     error
	}{
		"outdated while waiting": {5, 9, 0, 9, nil},
		"slow response":          {5, 4, 7, 32, nil},
		"stalled response":       {99, 4, 11, 14, os.ErrDeadlineExceeded},
		"no response":            {99, 11, 0, 10, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				c := NewConn(here, "test", 100)
				defer c.Close()
				go func() { _, _ = io.Copy(io.Discard, there) }()
				write := func(at time.Duration, b ...byte) {
					time.AfterFunc(at*time.Second, func() { _, _ = there.Write(b) })
				}
				if tc.eachByte == 0 {
					write(tc.respondsAt, 0, 0, 0, 4, 0, 0, 0, 1)
				} else {
					for i, b := range [][]byte{{0, 0, 0, 4}, {0}, {0}, {0}, {1}} {
						write(tc.respondsAt+time.Duration(i)*tc.eachByte, b...)
					}
				}
				var outdated atomic.Bool
				time.AfterFunc(tc.outdatedAt*time.Second, func() { outdated.Store(true); c.Wake() })
				began := time.Now()
				_, err := c.Poll(&Poll{Request: kmsg.NewPtrFetchRequest(), Memory: budget.NewPool("test", 100, ""),
					Timeout: 10 * time.Second, IsOutdated: outdated.Load, Interrupter: kmsg.NewPtrFetchRequest()}, func([]byte) error { return nil })
				if !errors.Is(err, tc.want) || time.Since(began) != tc.endsAt*time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		})
	}
}
