package reach

const (
	firstPauseMs = 15_000
	maxDoublings = 6 // 16 minutes
	forgetMs     = 3_600_000
)

// Backoff spaces the handovers of one role, so that a flapping link cannot cause elections in a loop.
// The zero value allows a handover.
type Backoff struct {
	count  int
	lastMs int64
}

// Allows reports whether the pause after the last handover has ended.
func (b Backoff) Allows(nowMs int64) bool {
	return b.count == 0 || nowMs-b.lastMs >= firstPauseMs<<min(b.count-1, maxDoublings)
}

// IsExpired reports whether b is equivalent to the zero value.
func (b Backoff) IsExpired(nowMs int64) bool { return b.count == 0 || nowMs-b.lastMs >= forgetMs }

// Next returns the state after another handover.
func (b Backoff) Next(nowMs int64) Backoff {
	if b.IsExpired(nowMs) {
		b.count = 0
	}
	return Backoff{b.count + 1, nowMs}
}
