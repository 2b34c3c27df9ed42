package httpmemory

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/budget"
)

// Unpacked is the memory for compressed data that consumers unpack. It outlives the request of a
// consumer, because the next request gets the rest of the data. A nil Unpacked has no limits.
//
// It counts in the pool, and takes at most half of it. It does not queue behind requests, because
// those wait for its data while they hold memory.
type Unpacked struct {
	pool      *budget.Pool
	collected atomic.Int64 // when the garbage collector last ran for a waiting consumer

	mu     sync.Mutex
	memory budget.Lease
}

const (
	unpackPatience = time.Second
	unpackRetry    = 10 * time.Millisecond
	collectEvery   = time.Second // more often for a small pool, which fills sooner
)

// Unpacked returns the memory for data that outlives the request.
func (l *Lease) Unpacked() *Unpacked {
	if l == nil {
		return nil
	}
	return l.budget.unpacked
}

// TotalBytes returns the most bytes that can be reserved.
func (u *Unpacked) TotalBytes() int {
	if u == nil {
		return 1 << 30
	}
	return u.pool.Size() / 2
}

// Reserve reserves memory, or returns ErrBusy if there is none for a second.
func (u *Unpacked) Reserve(bytes int) error { return u.reserve(bytes, unpackPatience) }

func (u *Unpacked) reserve(bytes int, patience time.Duration) error {
	if u == nil {
		return nil
	}
	for begun := time.Now(); !u.add(bytes); time.Sleep(unpackRetry) {
		if time.Since(begun) >= patience {
			return ErrBusy
		}
		u.collect()
	}
	return nil
}

// Unpack returns what a function has unpacked, which may have at most limit bytes. The function
// gets the size for which there is room, and returns tooLarge if the data has more. measure returns
// how much memory the data needs.
func (u *Unpacked) Unpack(
	limit int, tooLarge error, measure func([]byte) int, unpack func(most int) ([]byte, error),
) ([]byte, error) {
	// The caller may hold the memory itself, in earlier batches, so it waits for about one collection.
	patience := unpackPatience
	if u != nil {
		patience = min(patience, 2*u.collectInterval())
	}
	// The size of the data is unknown. Most batches are small, and need not wait for much memory.
	total := u.TotalBytes()
	limit = min(limit, total)
	for _, step := range [...]int{min(1<<20, total/16), min(8<<20, total/3), limit} {
		most := min(step, limit)
		if err := u.reserve(most, patience); err != nil {
			return nil, err
		}
		out, err := unpack(most)
		if errors.Is(err, tooLarge) && most < limit {
			u.Release(most)
			continue
		}
		if err != nil {
			u.Release(most)
			return nil, err
		}
		need := measure(out)
		if need > u.TotalBytes() {
			u.Release(most)
			return nil, tooLarge
		}
		if need > most {
			u.Release(most)
			if err := u.reserve(need, patience); err != nil {
				return nil, err
			}
		} else {
			u.Release(most - need)
		}
		u.ReleaseWith(out, need)
		return out, nil
	}
	return nil, tooLarge
}

// add changes the reserved bytes, unless they would exceed TotalBytes.
func (u *Unpacked) add(bytes int) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := u.memory.Held() + bytes
	if all > u.TotalBytes() {
		return false
	}
	u.memory.Resize(all)
	return true
}

func (u *Unpacked) held() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.memory.Held()
}

// IsShort reports whether holders should pass their data on, instead of waiting for more.
func (u *Unpacked) IsShort() bool { return u != nil && u.held() > u.TotalBytes()/2 }

func (u *Unpacked) collectInterval() time.Duration {
	return time.Duration(scale(int64(collectEvery), u.pool))
}

// collect lets the garbage collector find out which data is not used any more.
func (u *Unpacked) collect() {
	last, now := u.collected.Load(), time.Now().UnixNano()
	if time.Duration(now-last) >= u.collectInterval() && u.collected.CompareAndSwap(last, now) {
		runtime.GC()
	}
}

// Release gives memory back.
func (u *Unpacked) Release(bytes int) {
	if u != nil {
		u.add(-bytes)
	}
}

// ReleaseWith gives memory back when data is not used any more.
func (u *Unpacked) ReleaseWith(data []byte, bytes int) {
	if u == nil || len(data) == 0 || bytes == 0 {
		u.Release(bytes)
		return
	}
	runtime.AddCleanup(&data[0], u.Release, bytes)
}
