package httpmemory

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
)

// Unpacked is the memory for compressed data that consumers unpack. It outlives the request of a
// consumer, because the next request gets the rest of the data. A nil Unpacked has no limits.
//
// It counts in the pool, and takes at most half of it. It does not queue behind requests, because
// those wait for its data while they hold memory.
//
// One batch at a time may be outside the pool. Otherwise, a consumer could never get past a batch that
// does not fit beside its own compressed form.
type Unpacked struct {
	largest   int         // of that batch, if it may exceed TotalBytes
	hasExtra  atomic.Bool // that batch is in use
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
	return u.await(patience, func() bool { return u.add(bytes) })
}

func (u *Unpacked) await(patience time.Duration, try func() bool) error {
	for begun := time.Now(); !try(); time.Sleep(unpackRetry) {
		if time.Since(begun) >= patience {
			return ErrBusy
		}
		u.collect()
	}
	return nil
}

// Largest returns the most memory that the result of Unpack can have.
func (u *Unpacked) Largest() int {
	if u == nil {
		return u.TotalBytes()
	}
	return max(u.TotalBytes(), u.largest)
}

// UnpackFunc appends at most limit decompressed bytes to dst.
type UnpackFunc func(dst []byte, limit int) ([]byte, error)

// Unpack returns what a function has unpacked, which may have at most limit bytes. The function
// gets the size for which there is room, and returns tooLarge if the data has more. measure returns
// how much memory the data needs.
func (u *Unpacked) Unpack(limit int, tooLarge error, measure func([]byte) int, unpack UnpackFunc) ([]byte, error) {
	if limit = min(limit, u.Largest()); u == nil {
		return unpack(nil, limit)
	}
	// The size of the data is unknown. Most batches are small, and need not wait for much memory.
	total, size := u.TotalBytes(), 0
	for _, step := range [...]int{min(1<<20, total/16), min(8<<20, total/3), limit} {
		most := min(step, limit)
		if most >= total || u.reserve(most, u.batchPatience()) != nil {
			break
		}
		size = most
		out, err := unpack(nil, most)
		if err != nil {
			u.Release(most)
			if errors.Is(err, tooLarge) && most < limit {
				continue
			}
			return nil, err
		}
		need := measure(out)
		if need <= most {
			u.Release(most - need)
		} else if u.Release(most); need > total || u.reserve(need, u.batchPatience()) != nil {
			break
		}
		u.ReleaseWith(out, need)
		return out, nil
	}
	return u.unpackExtra(size, limit, tooLarge, measure, unpack)
}

// batchPatience is about one collection, because the caller may hold the memory in earlier batches.
func (u *Unpacked) batchPatience() time.Duration { return min(unpackPatience, 2*u.collectInterval()) }

// unpackExtra unpacks the one batch that is outside the pool. It starts with twice the size.
func (u *Unpacked) unpackExtra(
	size, limit int, tooLarge error, measure func([]byte) int, unpack UnpackFunc,
) (out []byte, err error) {
	if err := u.await(u.batchPatience(), func() bool { return !u.hasExtra.Swap(true) }); err != nil {
		return nil, err
	}
	const slack = 64 << 10 // decoders write a block before they check the limit
	for {
		size = min(max(2*size, slack), limit)
		// Unlike a growing slice, this frees the previous attempt before memory runs out.
		out, err = unpack(buffer.Get(size + slack).B[:0], size)
		if !errors.Is(err, tooLarge) || size == limit {
			break
		}
	}
	if err == nil && measure(out) > u.Largest() {
		err = tooLarge
	}
	if err != nil || len(out) == 0 {
		u.hasExtra.Store(false)
		return nil, err
	}
	runtime.AddCleanup(&out[0], u.hasExtra.Store, false)
	return out, nil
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
