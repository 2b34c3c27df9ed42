package httpmemory

import (
	"errors"
	"log/slog"
	"net/http"
	"time"

	"weir/internal/sys/budget"
)

// Errors of a reservation.
var (
	// ErrBusy says that other requests hold the memory. A later attempt can succeed.
	ErrBusy = errors.New("the memory for HTTP requests is exhausted: try again later")
	// ErrTooLarge says that a request needs more memory than all requests may have together.
	ErrTooLarge = budget.ErrTooLarge
)

// IsRefusal reports whether a request failed because it got no memory.
func IsRefusal(err error) bool { return errors.Is(err, ErrBusy) || errors.Is(err, ErrTooLarge) }

// Status returns the HTTP status for such an error.
func Status(err error) int {
	if errors.Is(err, ErrTooLarge) {
		return http.StatusRequestEntityTooLarge
	}
	return http.StatusServiceUnavailable
}

const (
	// patience is how long all reservations of a request together may wait for memory.
	patience = 20 * time.Second
	// smallLease is how much a request may hold without deadlines for its client.
	smallLease = 256 << 10
)

// Budget is the memory that HTTP requests may hold together.
//
// A request learns only gradually how much it needs, so all holders could wait for each other, or
// for records that only a later request would consume. Therefore one such request at a time has the
// overdraft: it continues without waiting, even beyond the pool.
type Budget struct {
	// Log gets at most one line a minute about rejected requests. It may be nil.
	Log *slog.Logger

	pool      *budget.Pool
	isLimited bool          // the process has a memory limit
	overdraft chan struct{} // full while a request has it
	unpacked  *Unpacked
	refusals  refusals
}

// New returns a separate budget for a broker that may use limit bytes. For 0, it is the smallest
// budget of a process without a limit.
func New(limit int64) *Budget {
	if limit == 0 {
		return newBudget(budget.Limits{}.Share("http", 100, fullSize), budget.Limits{})
	}
	l := budget.Limits{Memory: limit, Source: "configured"}
	return newBudget(budget.New(l).HTTP, l)
}

func newBudget(pool *budget.Pool, l budget.Limits) *Budget {
	b := &Budget{pool: pool, isLimited: l.Memory > 0, overdraft: make(chan struct{}, 1),
		unpacked: &Unpacked{pool: pool, memory: pool.Empty()}}
	if b.isLimited { // the largest batch that a broker accepts, and a third more for decoded records
		b.unpacked.largest = min(l.Shared()/100*36, fullSize)
	}
	return b
}
