package server

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/internal/sys/steady"
)

// muting delays the next requests of a client that has exceeded a quota (KIP-219), or whose long
// poll could not wait.
type muting struct {
	now     func() time.Time
	mayMute bool         // untilMs may be set; used by serve's goroutine only
	untilMs atomic.Int64 // no request is read before this time, by steady.Ms
}

// mute delays the client's next requests for a time in milliseconds.
func (m *muting) mute(ms int64) {
	until := steady.Ms(m.now()) + ms
	for {
		old := m.untilMs.Load()
		if old >= until || m.untilMs.CompareAndSwap(old, until) {
			return
		}
	}
}

// setThrottle sets the throttle time of a response. If the controller has already set a longer time
// (controller_mutation_rate), setThrottle keeps it, and mutes the client for that time.
func (m *muting) setThrottle(resp api.Response, ms int32) {
	if r, ok := resp.(kmsg.ThrottleResponse); ok {
		if its, _ := r.Throttle(); its > ms {
			m.mute(int64(its))
			return
		}
	}
	if r, ok := resp.(kmsg.SetThrottleResponse); ok && ms > 0 {
		r.SetThrottle(ms)
	}
}

// leftMs returns for how long the client is still muted. The result is not positive if it is not.
func (m *muting) leftMs() int64 {
	if !m.mayMute {
		return 0
	}
	return m.untilMs.Load() - steady.Ms(m.now())
}

// wait waits while the client is muted. It returns false when closed is closed.
func (m *muting) wait(closed <-chan struct{}) bool {
	for {
		left := m.leftMs()
		if left <= 0 {
			return true
		}
		t := time.NewTimer(time.Duration(left) * time.Millisecond)
		select {
		case <-t.C:
		case <-closed:
			t.Stop()
			return false
		}
	}
}

// waitUntilUnmuted waits while the client is muted. It returns false when the connection is closed.
// A queued response may mute the client while the reader waits for the next request. So
// waitUntilUnmuted checks again when that request arrives, before the request is read.
func (c *conn) waitUntilUnmuted() bool {
	if !c.muting.mayMute {
		return true
	}
	if !c.muting.wait(c.ctx.Done()) {
		return false
	}
	if _, err := c.reader.peekByte(); err != nil {
		return true // the next read finds the same error
	}
	return c.muting.wait(c.ctx.Done())
}
