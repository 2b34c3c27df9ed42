package api

import (
	"time"

	"weir/internal/steady"
)

// activeMs is how long a connection counts as active after it has received records.
const activeMs = 30_000

func (s *Session) markActive(nowMs int64) { s.activeUntil.Store(nowMs + activeMs) }

func (s *Session) isActive(now time.Time) bool {
	until := s.activeUntil.Load()
	return until != 0 && steady.Ms(now) < until
}

// EndWait implements LongPoll.
func (o *fetchOp) EndWait() {
	o.mustEnd.Store(true)
	o.signal()
}

// MaxWait implements LongPoll.
func (o *fetchOp) MaxWait() time.Duration { return o.maxWait }

// IsActive implements LongPoll.
func (o *fetchOp) IsActive() bool { return o.session.isActive(o.received) }

// EndWait implements LongPoll.
func (o *shareFetchOp) EndWait() { close(o.fetch.Stop) }

// MaxWait implements LongPoll.
func (o *shareFetchOp) MaxWait() time.Duration { return o.maxWait }

// IsActive implements LongPoll.
func (o *shareFetchOp) IsActive() bool { return o.session.isActive(o.s.Now()) }
