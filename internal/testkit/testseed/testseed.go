package testseed

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path"
	"strconv"
	"sync"
	"testing"
)

// Variable is the environment variable that selects the seed.
const Variable = "WEIR_SEED"

// running has the seeds of the running tests, by name.
var running = struct {
	sync.Mutex
	seeds map[string]uint64
}{seeds: map[string]uint64{}}

// Get returns the seed of a test, and logs the command that repeats the test. Later calls in the
// test and its subtests return the same seed, so that one number repeats all of them.
func Get(t testing.TB) uint64 {
	t.Helper()
	running.Lock()
	defer running.Unlock()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if seed, ok := running.seeds[name]; ok {
			return seed
		}
	}
	seed := choose(t)
	running.seeds[t.Name()] = seed
	t.Cleanup(func() {
		running.Lock()
		defer running.Unlock()
		delete(running.seeds, t.Name())
	})
	t.Log("to repeat:", command(t.Name(), seed))
	return seed
}

// Range yields n consecutive seeds, beginning with that of Get. It then yields the regressions,
// which are seeds that have found a bug.
func Range(t testing.TB, n int, regressions ...uint64) iter.Seq[uint64] {
	t.Helper()
	first := Get(t)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
		for _, seed := range regressions {
			if !yield(seed) {
				return
			}
		}
	}
}

func choose(t testing.TB) uint64 {
	t.Helper()
	switch text := os.Getenv(Variable); text {
	case "":
		return 1
	case "random":
		seed := uint64(rand.Uint32())
		// The test's log is lost after a timeout, or a panic in another goroutine.
		fmt.Fprintln(os.Stderr, "random seed:", command(t.Name(), seed))
		return seed
	default:
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("%s=%q is not a seed: use a non-negative integer, or random", Variable, text)
		}
		return seed
	}
}
