package api

import (
	"math"
	"time"

	"weir/internal/steady"
)

func (s *Session) markActive(nowMs int64) { s.deliveredMs.Store(nowMs + 1) }

func (s *Session) idleFor(now time.Time) time.Duration {
	ms := s.deliveredMs.Load()
	if ms == 0 {
		return math.MaxInt64
	}
	return time.Duration(steady.Ms(now)-ms+1) * time.Millisecond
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
