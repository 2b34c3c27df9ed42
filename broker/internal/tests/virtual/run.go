package virtual

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
)

// Run starts a cluster, runs a story with it, and shuts it down. The story's virtual duration is
// the result. After a failure, the schedule, the merged logs and the nodes' files are kept.
func Run(t *testing.T, o Options, story func(*Cluster)) time.Duration {
	t.Helper()
	r := play(t, o, story)
	r.report(t)
	return r.elapsed
}

// maxStory ends a story that is blocked while the clock runs.
const maxStory = 24 * time.Hour

// play returns the record of a story, without failing the test for what the story has found.
func play(t *testing.T, o Options, story func(*Cluster)) (r *record) {
	t.Helper()
	if o.Seed == 0 {
		o.Seed = testseed.Get(t)
	}
	r = newRecord(t)
	var ticks atomic.Int64
	ended := make(chan struct{})
	defer close(ended)
	go watchClock(r, &ticks, ended)
	defer func() {
		// synctest.Test panics if goroutines stay blocked after the story.
		if cause := recover(); cause != nil {
			r.failures = append(r.failures, fmt.Sprint(cause))
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		r.TB, r.began = t, time.Now()
		done := make(chan struct{})
		go func() { // Fatalf ends this goroutine
			defer close(done)
			c := newCluster(r, o)
			defer c.shutDown()
			defer func() {
				r.elapsed = time.Since(r.began)
				if cause := recover(); cause != nil {
					r.Errorf("panic: %v\n%s", cause, debug.Stack())
				}
			}()
			c.bootstrap()
			story(c)
		}()
		for tick := time.Tick(time.Second); ; ticks.Add(1) {
			select {
			case <-tick:
				if time.Since(r.began) > maxStory {
					r.Errorf("the story has not ended within %v", maxStory)
					return
				}
			case <-done:
				return
			}
		}
	})
	return r
}

// watchClock ends the process if virtual time stands still, because nothing can resume such a
// bubble. It runs in real time.
func watchClock(r *record, ticks *atomic.Int64, ended <-chan struct{}) {
	for {
		before := ticks.Load()
		select {
		case <-ended:
			return
		case <-time.After(testwait.Limit / 2):
		}
		if ticks.Load() != before {
			continue
		}
		all := stacks()
		r.save("goroutines.txt", all)
		for g := range bytes.SplitSeq(all, []byte("\n\n")) {
			if bubbleOf(g) != "" && !bytes.Contains(g, []byte("(durable)")) {
				fmt.Fprintf(os.Stderr, "%s\n\n", g)
			}
		}
		panic("virtual time stands still: one of the goroutines above spins, or waits for a mutex whose " +
			"holder waits for time; see " + r.dir)
	}
}

// stacks returns the stacks of all goroutines, beginning with the caller's.
func stacks() []byte {
	for size := 1 << 20; ; size *= 4 {
		b := make([]byte, size)
		if n := runtime.Stack(b, true); n < size {
			return b[:n]
		}
	}
}

// bubbleOf returns the number of the bubble in the first line of a stack, or "".
func bubbleOf(stack []byte) string {
	header, _, _ := bytes.Cut(stack, []byte("]:\n"))
	_, bubble, _ := bytes.Cut(header, []byte("synctest bubble "))
	return string(bubble)
}
