package handshake

import (
	"context"
	"errors"
	"sync"
	"time"
)

// maxExtension ends a wait for a peer that keeps completing steps.
const maxExtension = 20 * time.Second

// timeout is a context whose expiry moves. Its Deadline is its parent's, because a Deadline must be
// constant.
type timeout struct {
	context.Context
	ended context.Context
	timer *time.Timer
	limit time.Duration
	last  time.Time // the latest expiry

	mu       sync.Mutex
	expiry   time.Time
	lastStep time.Duration
}

type key struct{}

// WithTimeout is like context.WithTimeout, but each completed step of a handshake under the context
// extends it. limit must exceed one round trip. A silent peer gets no more than limit.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ended, cancel := context.WithCancelCause(parent)
	t := &timeout{Context: parent, ended: ended, limit: limit, expiry: time.Now().Add(limit)}
	t.last = t.expiry.Add(maxExtension)
	t.timer = time.AfterFunc(limit, func() { cancel(context.DeadlineExceeded) })
	return t, func() {
		t.timer.Stop()
		cancel(nil)
	}
}

func (t *timeout) Done() <-chan struct{} { return t.ended.Done() }

func (t *timeout) Err() error {
	err := t.ended.Err()
	if err != nil && errors.Is(context.Cause(t.ended), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc saves derived contexts a goroutine: see context.AfterFunc.
func (t *timeout) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(t.ended, f) }

func (t *timeout) Value(k any) any {
	if k == (key{}) {
		return t
	}
	return t.Context.Value(k)
}

func timeoutOf(ctx context.Context) *timeout {
	t, _ := ctx.Value(key{}).(*timeout)
	return t
}

// Completed reports that a step of a handshake has succeeded. It extends all timeouts of ctx by twice the
// step's duration: the next step can take two round trips, as in TLS 1.2.
func Completed(ctx context.Context, took time.Duration) {
	for t := timeoutOf(ctx); t != nil; t = timeoutOf(t.Context) {
		t.extend(took)
	}
}

func (t *timeout) extend(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastStep = took
	now := time.Now()
	left := t.expiry.Sub(now)
	// Concurrent handshakes must not add up.
	if more := min(min(left, t.limit)+2*took, t.last.Sub(now)); more > left && t.timer.Stop() {
		t.expiry = now.Add(more)
		t.timer.Reset(more)
	}
}

// Step runs a step of a handshake, and calls Completed if it succeeds.
func Step(ctx context.Context, step func() error) error {
	began := time.Now()
	err := step()
	if err == nil {
		Completed(ctx, time.Since(began))
	}
	return err
}

// Deadline is like ctx.Deadline, but includes the current expiry of its timeouts.
func Deadline(ctx context.Context) (deadline time.Time, ok bool) {
	deadline, ok = ctx.Deadline()
	for t := timeoutOf(ctx); t != nil; t = timeoutOf(t.Context) {
		t.mu.Lock()
		if !ok || t.expiry.Before(deadline) {
			deadline, ok = t.expiry, true
		}
		t.mu.Unlock()
	}
	return deadline, ok
}

// LastStep returns the duration of the latest step under a context of WithTimeout.
func LastStep(ctx context.Context) time.Duration {
	t := timeoutOf(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastStep
}
