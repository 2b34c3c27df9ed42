//go:build race

package synctest

import (
	"runtime"
	"sync"
)

var (
	mu      sync.Mutex
	bubbles int // parallel tests can have one each
	threads int // GOMAXPROCS before the first of them
)

func useOneThread() (restore func()) {
	mu.Lock()
	defer mu.Unlock()
	if bubbles++; bubbles == 1 {
		threads = runtime.GOMAXPROCS(1)
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if bubbles--; bubbles == 0 {
			runtime.GOMAXPROCS(threads)
		}
	}
}
