package testwait

import (
	"context"
	"testing"
	"time"
)

// Limit is how long a test waits for something that must happen. Only a failing test reaches it,
// so it is long enough for an overloaded machine.
const Limit = 2 * time.Minute

// Context returns a context that ends after Limit, or with the test.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Limit)
	t.Cleanup(cancel)
	return ctx
}

// Condition polls isTrue, and fails the test if it is still false after Limit. what states the
// condition. Like t.Fatal, it must be called from the goroutine of the test.
func Condition(t testing.TB, what string, isTrue func() bool) {
	t.Helper()
	deadline := time.Now().Add(Limit)
	for pause := time.Millisecond; !isTrue(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting until %s", Limit, what)
		}
		time.Sleep(pause)
	}
}

// For calls a function that blocks, such as the method Wait of a cluster, with a deadline of Limit.
// An error fails the test.
func For(t testing.TB, wait func(context.Context) error) {
	t.Helper()
	if err := wait(Context(t)); err != nil {
		t.Fatal(err)
	}
}
