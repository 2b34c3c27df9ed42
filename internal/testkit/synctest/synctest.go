package synctest

import (
	"testing"
	"testing/synctest"
)

// Test runs f in a new bubble.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer useOneThread()()
	synctest.Test(t, f)
}

// Wait blocks until all other goroutines of the bubble are durably blocked.
func Wait() { synctest.Wait() }
