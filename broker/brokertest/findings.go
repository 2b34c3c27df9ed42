package brokertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/broker/control"
)

// Finding is a mistake of a client that the brokers have seen. See docs/reference/findings.md.
type Finding = control.Finding

// summaryTimeout limits how long the summary of a failed test delays its end.
const summaryTimeout = 5 * time.Second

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

// watches has the watches whose tests have not ended, each with a *sync.Once that shows its summary.
var watches sync.Map

// summarizeOnFailure shows the summary when a test ends, if it has failed. The function that it
// returns shows it earlier instead. api can be nil.
func summarizeOnFailure(t testing.TB, api *control.Control) (showIfFailed func()) {
	w := watch{t.Context(), api}
	once, exists := watches.LoadOrStore(w, new(sync.Once))
	showIfFailed = func() {
		if api != nil && t.Failed() {
			once.(*sync.Once).Do(func() { showSummary(t, api) })
		}
	}
	if !exists {
		t.Cleanup(func() {
			watches.Delete(w)
			showIfFailed()
		})
	}
	return showIfFailed
}

// showSummary never fails a test: the brokers may have been stopped on purpose.
func showSummary(t testing.TB, api *control.Control) {
	ctx, cancel := context.WithTimeout(context.Background(), summaryTimeout)
	defer cancel()
	summary, _ := api.Summary(ctx)
	if summary.Text != "" {
		t.Logf("brokertest: summary of the brokers:\n%s", summary.Text)
	}
	if reportDir != "" {
		if path, err := saveReport(t.Name(), api); err != nil {
			t.Logf("brokertest: cannot save the report of the brokers: %v", err)
		} else {
			t.Logf("brokertest: report of the brokers: %s", path)
		}
	}
	// No other process can reach a virtual network.
	if _, isVirtual := networks.Load(api); os.Getenv("WEIR_KEEP_FAILED") != "1" || isVirtual {
		return
	}
	for _, b := range api.Brokers() {
		if b.State == control.Running {
			pause(fmt.Sprintf("%s has failed\n%s\nWEIR_KEEP_FAILED: the broker keeps running. For its console, "+
				"run weir console --bootstrap-server %s\n", t.Name(), summary.Text, b.Address))
		}
	}
}

// pause prints a text, and waits until the user interrupts. It prefers the terminal, because go test holds
// back the output of several packages.
func pause(text string) {
	out, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0)
	if err != nil {
		out = os.Stderr
	}
	_, _ = fmt.Fprintf(out, "%sPress Ctrl-C to end the tests.\n", text) // there is no other place to report to
	// Unlike an empty select, a timer keeps the runtime from reporting a deadlock.
	for {
		time.Sleep(time.Hour)
	}
}

// brief removes the routine lines of a log, which would hide the summary. With go test -v, it keeps them.
func brief(log string) string {
	// Unlike testing.Verbose, this does not panic outside of a test binary.
	if v := flag.Lookup("test.v"); v != nil && v.Value.String() != "false" {
		return log
	}
	lines := slices.Collect(strings.Lines(log))
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool {
		return strings.Contains(line, " level=INFO ") &&
			!strings.Contains(line, " msg=started ") && !strings.Contains(line, " finding=")
	}), "")
}
