package descriptor

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/syserr"
)

// Forever is the timeout of Await.
const Forever time.Duration = math.MaxInt64

const (
	maxPause  = 100 * time.Millisecond
	warnAfter = time.Second
)

var (
	reclaimers sync.Map    // the keys are of type *func()
	warned     atomic.Bool // the current shortage was logged
)

// OnShortage calls reclaim before each wait, until stop is called. reclaim should close idle files,
// and must not block.
func OnShortage(reclaim func()) (stop func()) {
	reclaimers.Store(&reclaim, nil)
	return func() { reclaimers.Delete(&reclaim) }
}

// Await repeats open while it fails for lack of a descriptor.
func Await[T any](open func() (T, error)) (T, error) { return AwaitFor(Forever, open) }

// Retry is like Await, for an operation without a result.
func Retry(operation func() error) error {
	_, err := Await(func() (struct{}, error) { return struct{}{}, operation() })
	return err
}

// AwaitFor is like Await, but returns the last error after the timeout.
func AwaitFor[T any](timeout time.Duration, open func() (T, error)) (T, error) {
	var waited time.Duration
	for pause := time.Millisecond; ; pause = min(2*pause, maxPause) {
		result, err := open()
		if err == nil && waited >= warnAfter {
			warned.Store(false)
		}
		if !syserr.IsOutOfDescriptors(err) || waited >= timeout {
			return result, err
		}
		if waited >= warnAfter && !warned.Swap(true) {
			slog.Warn("storage is waiting for a file descriptor; raise the limit of open files (ulimit -n)",
				"error", err)
		}
		for reclaim := range reclaimers.Range {
			(*reclaim.(*func()))()
		}
		Pause(pause)
		waited += pause
	}
}
