package branch

import (
	"log/slog"
	"sync"
)

// outages logs why records cannot be fetched, once for each outage. Every client that reads would
// cause a line otherwise.
type outages struct {
	log *slog.Logger

	mu      sync.Mutex
	current map[string]bool // by the topic or the broker that has the problem
}

// theCache names the cache as the part that has the problem.
const theCache = "cache"

// begin logs the error unless the outage is known.
func (x *outages) begin(of string, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.current[of] {
		return
	}
	if x.current == nil {
		x.current = map[string]bool{}
	}
	x.current[of] = true
	what := "cannot read from the source cluster; cached records are still available"
	if of == theCache {
		what = "cannot cache records of the source cluster, so clients must fetch them again"
	}
	x.log.Error(what, "of", of, "error", err)
}

// end logs that an outage is over, if there was any.
func (x *outages) end(of string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.current[of] {
		delete(x.current, of)
		x.log.Info("the source cluster can be read again", "of", of)
	}
}
