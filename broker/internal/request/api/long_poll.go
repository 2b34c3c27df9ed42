package api

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/steady"
)

func (s *Session) markActive(nowMs int64) { s.deliveredMs.Store(nowMs + 1) }

func (s *Session) idleFor(now time.Time) time.Duration {
	ms := s.deliveredMs.Load()
	if ms == 0 {
		return math.MaxInt64
	}
	return time.Duration(steady.Ms(now)-ms+1) * time.Millisecond
}

// interruptState lets a connection's next request end its long poll: a follower's with
// protocol.Interruptible, or a consumer's with quick timing. The goroutine that reads requests sets it.
type interruptState struct {
	signal     chan struct{} // nil until the first such poll
	isFollower bool
}

// allowInterrupt returns the channel on which a new long poll learns of the next request.
func (s *Session) allowInterrupt(isFollower bool) <-chan struct{} {
	x := &s.interrupt
	if x.isFollower = isFollower; x.signal == nil {
		x.signal = make(chan struct{}, 1)
	}
	select {
	case <-x.signal: // it came too late for the previous request
	default:
	}
	return x.signal
}

// IsInterruptible reports whether the connection has sent a long poll that Interrupt would end.
func (s *Session) IsInterruptible() bool { return s.interrupt.signal != nil }

// Interrupt ends the wait of an interruptible long poll, if there is one.
func (s *Session) Interrupt() {
	select {
	case s.interrupt.signal <- struct{}{}:
	default:
	}
}

// InterruptFor calls Interrupt for the connection's next request. A consumer's Fetch does not end
// another one, because two consumers that share a connection would then poll without a pause.
func (s *Session) InterruptFor(next kmsg.Key) {
	if s.interrupt.isFollower || next != kmsg.Fetch {
		s.Interrupt()
	}
}

// EndWait implements LongPoll.
func (o *fetchOp) EndWait() {
	o.mustEnd.Store(true)
	o.signal()
}

// MaxWait implements LongPoll.
func (o *fetchOp) MaxWait() time.Duration { return o.maxWait }

// IdleFor implements LongPoll.
func (o *fetchOp) IdleFor() time.Duration { return o.session.idleFor(o.received) }

// EndWait implements LongPoll.
func (o *shareFetchOp) EndWait() { close(o.fetch.Stop) }

// MaxWait implements LongPoll.
func (o *shareFetchOp) MaxWait() time.Duration { return o.maxWait }

// IdleFor implements LongPoll.
func (o *shareFetchOp) IdleFor() time.Duration { return o.session.idleFor(o.s.Now()) }
