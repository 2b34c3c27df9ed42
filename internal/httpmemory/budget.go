package httpmemory

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Errors of a reservation.
var (
	// ErrBusy says that other requests hold the memory. A later attempt can succeed.
	ErrBusy = errors.New("the memory for HTTP requests is exhausted: try again later")
	// ErrTooLarge says that a request needs more memory than all requests may have together.
	ErrTooLarge = errors.New("the request needs more memory than this server allows for HTTP")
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
	// minTotal lets the largest request of each API through, also in a small process.
	minTotal = 128 << 20
	maxTotal = 1 << 30
	// patience is how long all reservations of a request together may wait for memory.
	patience = 20 * time.Second
	// smallLease is how much a request holds before it has to leave room for small requests.
	smallLease = 256 << 10
)

// Budget is the memory that HTTP requests may hold together. An eighth of it is only for small
// requests, so that they need not wait for large ones.
type Budget struct {
	// Log gets at most one line a minute about refused requests. It may be nil.
	Log *slog.Logger

	total    int64
	large    int64 // how much large requests may hold together
	unpacked *Unpacked
	refusals refusals

	mu      sync.Mutex
	used    int64
	waiting []*waiter // the first has waited longest
}

// waiter is a reservation that waits for memory.
type waiter struct {
	bytes   int64
	isSmall bool
	granted chan struct{} // closed when the bytes are reserved
}

// New returns the budget for a process that may use limit bytes.
func New(limit int64) *Budget {
	total := min(max(limit/4, minTotal), maxTotal)
	return &Budget{
		total:    total,
		large:    total - total/8,
		unpacked: newUnpacked(total / 2),
	}
}

// reserve reserves bytes. It waits at most that long until there is room.
func (b *Budget) reserve(
	ctx context.Context, bytes int64, isSmall bool, patience time.Duration,
) error {
	if bytes > b.largest(isSmall) {
		return ErrTooLarge
	}
	b.mu.Lock()
	if b.fits(bytes, isSmall) && (isSmall || !b.hasLargeWaiter()) {
		b.used += bytes
		b.mu.Unlock()
		return nil
	}
	if patience <= 0 {
		b.mu.Unlock()
		return ErrBusy
	}
	w := &waiter{bytes, isSmall, make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()

	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-w.granted:
		return nil
	case <-timer.C:
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.Index(b.waiting, w)
	if at < 0 { // granted at the last moment
		return nil
	}
	b.waiting = slices.Delete(b.waiting, at, at+1)
	b.grant() // the reservations behind this one may fit
	return ErrBusy
}

// largest returns how much requests may hold together.
func (b *Budget) largest(isSmall bool) int64 {
	if isSmall {
		return b.total
	}
	return b.large
}

func (b *Budget) fits(bytes int64, isSmall bool) bool { return b.used+bytes <= b.largest(isSmall) }

func (b *Budget) hasLargeWaiter() bool {
	return slices.ContainsFunc(b.waiting, func(w *waiter) bool { return !w.isSmall })
}

// release gives bytes back.
func (b *Budget) release(bytes int64) {
	if bytes == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= bytes
	b.grant()
}

// grant reserves memory for the requests that wait, in their order. Only small requests overtake.
func (b *Budget) grant() {
	isBlocked := false
	b.waiting = slices.DeleteFunc(b.waiting, func(w *waiter) bool {
		if !b.fits(w.bytes, w.isSmall) || isBlocked && !w.isSmall {
			isBlocked = isBlocked || !w.isSmall
			return false
		}
		b.used += w.bytes
		close(w.granted)
		return true
	})
}
