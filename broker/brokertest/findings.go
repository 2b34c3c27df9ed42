package brokertest

import (
	"context"
	"sync"
	"testing"
	"time"

	"weir/broker/control"
)

// Finding is a mistake of a client that the brokers have seen. See docs/troubleshooting.md.
type Finding = control.Finding

// findingsTimeout limits how long the findings of a failed test delay its end.
const findingsTimeout = 5 * time.Second

// Findings returns the current findings of all running brokers. If some may be missing, it logs why.
func (c *Controller) Findings() (all []Finding) {
	c.t.Helper()
	c.do(func(ctx context.Context) error {
		found, err := c.API.Findings(ctx)
		for _, gap := range found.Gaps {
			c.t.Logf("brokertest: findings may be missing from %s", gap)
		}
		all = found.Findings
		return err
	})
	return all
}

// watch is a test that uses a broker or cluster. The context identifies the test, because a
// testing.TB need not be comparable.
type watch struct {
	test context.Context
	api  *control.Control
}

// watches has the watches whose tests have not ended, so that each shows its findings once.
var watches sync.Map

// findingsOnFailure shows the findings when a test ends, if it has failed. api can be nil.
func findingsOnFailure(t testing.TB, api *control.Control) {
	w := watch{t.Context(), api}
	if _, exists := watches.LoadOrStore(w, nil); !exists {
		t.Cleanup(func() {
			watches.Delete(w)
			showFindings(t, api)
		})
	}
}

// showFindings logs the findings if the test has failed. It never fails a test: the brokers may have
// been stopped on purpose.
func showFindings(t testing.TB, api *control.Control) {
	if api == nil || !t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), findingsTimeout)
	defer cancel()
	if found, _ := api.Findings(ctx); found.Text != "" {
		t.Logf("brokertest: findings of the brokers:\n%s", found.Text)
	}
}
