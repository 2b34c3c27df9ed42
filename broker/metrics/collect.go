package metrics

import (
	"sync"
	"time"
)

// collectTimeout limits the time for one part of a scrape. Prometheus waits ten seconds by default.
const collectTimeout = 1500 * time.Millisecond

// parts has the parts of scrapes that can block on a disk.
type parts struct {
	mu    sync.Mutex
	slots map[string]chan struct{} // has an element while the part is being collected
}

// Collect returns the result of collect, which may wait for a disk or for a lock that is held during
// I/O. If that takes too long, Collect gives up, and records that the part is missing in s. collect
// then continues alone, so it must not write to s. Calls for the same part do not overlap, so a hung
// disk holds one goroutine, however many scrapes come. Collect is safe for concurrent use.
func Collect[T any](s *Snapshot, part string, collect func() T) (result T, ok bool) {
	if s.Recent == nil {
		return collect(), true
	}
	all := &s.Recent.parts
	all.mu.Lock()
	if all.slots == nil {
		all.slots = map[string]chan struct{}{}
	}
	slot := all.slots[part]
	if slot == nil {
		slot = make(chan struct{}, 1)
		all.slots[part] = slot
	}
	all.mu.Unlock()
	timeout := time.NewTimer(collectTimeout)
	defer timeout.Stop()
	done := make(chan T, 1)
	for waiting := slot; ; {
		select {
		case waiting <- struct{}{}:
			waiting = nil
			go func() {
				defer func() { <-slot }()
				done <- collect()
			}()
		case result = <-done:
			return result, true
		case <-timeout.C:
			all.mu.Lock()
			defer all.mu.Unlock()
			s.missing = append(s.missing, part)
			return result, false
		}
	}
}
