package remotelog

import (
	"strings"
	"sync"
	"time"
)

// Outages decides which errors of other machines are logged. While another machine is down, every
// read in every partition fails, and one line is enough.
type Outages struct {
	// Pause is the time within which an error that occurs again belongs to the same outage.
	Pause time.Duration

	mu   sync.Mutex
	seen map[string]int64 // when each error last occurred, in milliseconds
}

// maxOutages is how many different errors are remembered.
const maxOutages = 100

// NoteError notes an error, and reports whether it begins an outage.
func (x *Outages) NoteError(err error, nowMs int64) bool {
	// The same error can name another port, partition or offset each time.
	what := strings.Map(func(c rune) rune {
		if c >= '0' && c <= '9' {
			return -1
		}
		return c
	}, err.Error())
	x.mu.Lock()
	defer x.mu.Unlock()
	last, known := x.seen[what]
	if x.seen == nil || len(x.seen) >= maxOutages {
		x.seen = map[string]int64{}
	}
	x.seen[what] = nowMs
	return !known || nowMs-last >= x.Pause.Milliseconds()
}
