package workload

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

const reportedPerKind = 5

// reporter reports the first few violations of each kind, and finally their number.
type reporter struct {
	earlier map[partition]int64 // see Config.Resume; set before any client starts

	t testing.TB

	countsMu sync.Mutex
	counts   map[string]int
}

func newReporter(t testing.TB) *reporter { return &reporter{t: t, counts: map[string]int{}} }

func (r *reporter) failf(kind, format string, args ...any) {
	r.t.Helper()
	r.countsMu.Lock()
	r.counts[kind]++
	n := r.counts[kind]
	r.countsMu.Unlock()
	if n <= reportedPerKind {
		r.t.Errorf("%s: %s", kind, strings.ReplaceAll(fmt.Sprintf(format, args...), padding, ""))
	}
}

func (r *reporter) expect(kind string, err error) {
	r.t.Helper()
	if err != nil {
		r.failf(kind, "%v", err)
	}
}

// summarize runs after all clients have stopped.
func (r *reporter) summarize() {
	r.t.Helper()
	for kind, n := range r.counts {
		if n > reportedPerKind {
			r.t.Errorf("%s: %d errors in total", kind, n)
		}
	}
}

// errorIf returns an error if the condition holds.
func errorIf(condition bool, format string, args ...any) error {
	if condition {
		return fmt.Errorf(format, args...)
	}
	return nil
}
