package encrypt

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// The pause after a failure doubles from minPause to maxPause. A server can ask for a longer one, up
// to maxRetryAfter.
const (
	minPause      = time.Second
	maxPause      = 10 * time.Second
	maxRetryAfter = 15 * time.Minute
)

// backoff delays the next attempt after failures. The zero value allows an attempt.
type backoff struct {
	err   error // of the last attempt
	pause time.Duration
	until time.Time
}

// check returns the error of the last attempt if it is too early for the next.
func (b *backoff) check() error {
	if time.Now().Before(b.until) {
		return b.err
	}
	return nil
}

// fail records a failed attempt. Concurrent attempts double the pause only once.
func (b *backoff) fail(err error) {
	now := time.Now()
	if !now.Before(b.until) {
		b.pause = min(max(2*b.pause, minPause), maxPause)
		b.until = now.Add(b.pause)
	}
	if later, ok := errors.AsType[*retryLater](err); ok && now.Add(later.after).After(b.until) {
		b.until = now.Add(later.after)
	}
	b.err = err
}

// retryLater is an error after which the next attempt must wait for at least some time.
type retryLater struct {
	error
	after time.Duration
}

// parseRetryAfter returns the pause that a Retry-After header asks for, or 0.
func parseRetryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(at), 0), maxRetryAfter)
	}
	return 0
}
