package brokertest

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo" //nolint:depguard // options for the test's clients, not for a broker
)

// QuickOpts returns the options that shorten the timers of a franz-go client to 100 ms. franz-go commits a
// poll's records only after the next poll, so a group does not catch up while its handler works. That does not hold
// with GreedyAutoCommit, or if other goroutines process the records.
func QuickOpts() []kgo.Opt {
	const interval = 100 * time.Millisecond // the shortest that franz-go accepts for commits
	return []kgo.Opt{kgo.AutoCommitInterval(interval), kgo.HeartbeatInterval(interval), kgo.MetadataMinAge(interval)}
}

var hasShownHint atomic.Bool

// showHint prints the first hint of the process, unless the wait has cost only virtual time. It uses
// standard error, because go test hides the log of a test that passes.
func (c *Controller) showHint(hint string) {
	if _, isVirtual := networks.Load(c.API); hint != "" && !isVirtual && !hasShownHint.Swap(true) {
		fmt.Fprintf(os.Stderr, "brokertest: %s: %s\n", c.t.Name(), hint)
	}
}
