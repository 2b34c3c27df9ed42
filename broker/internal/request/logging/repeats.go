package logging

import (
	"net"
	"time"

	"weir/internal/text/repeats"
)

// repeatAfter is the minimum time between two log lines with the same reason for the same host.
const repeatAfter = time.Minute

// Repeats tells whether a log line would repeat an earlier one. Port scanners, misconfigured
// clients and nodes of other clusters can connect many times a second, each time with the same
// fault. The zero value is ready to use. It is safe for concurrent use.
type Repeats struct{ filter repeats.Filter }

// IsNew reports whether a reason was not logged for the host of an address within the last minute.
// If so, it records that the reason is logged now.
func (r *Repeats) IsNew(now time.Time, address, reason string) bool {
	host, _, _ := net.SplitHostPort(address)
	return r.filter.IsNew(now, repeatAfter, host+" "+reason)
}
