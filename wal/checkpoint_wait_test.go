package wal

import (
	"testing"
	"time"

	"weir/internal/testkit/testwait"
)

// A hint is saved when Checkpoint returns, also if a concurrent call has taken the log.
func TestCheckpointWaitsForAConcurrentOne(t *testing.T) {
	d := open(t, t.TempDir(), Options{})
	l := logOf(t, d, "t-0")
	appendBatch(t, l, 1, 1000, 1)
	d.background.wait()
	l.SetHint("key", 1)
	done := make(chan error, 2)
	checkpoint := func() { done <- d.Checkpoint() }
	l.flush.mu.Lock() // stops the first call before it writes
	go checkpoint()
	testwait.Condition(t, "the first call takes the log", func() bool { return !l.hintsDirty.Load() })
	go checkpoint()
	running := 2
	select {
	case err := <-done:
		running--
		t.Errorf("Checkpoint returned %v before the hint was saved", err)
	case <-time.After(20 * time.Millisecond): // a slow machine can only make the test pass
	}
	l.flush.mu.Unlock()
	for range running {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
