package brokertest

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// QuickOpts returns the options that shorten the timers of a franz-go client to 100 ms. Quicker commits
// leave fewer records to redeliver after a crash.
func QuickOpts() []kgo.Opt {
	const interval = 100 * time.Millisecond // the shortest that franz-go accepts for commits
	return []kgo.Opt{kgo.AutoCommitInterval(interval), kgo.HeartbeatInterval(interval), kgo.MetadataMinAge(interval)}
}
