package buffer

import (
	"math/bits"
	"runtime"
	"runtime/metrics"
	"sync"

	"weir/internal/sys/budget"
)

// Buffers come in size classes, four for each power of two, so that at most a fifth of a buffer is
// unused.
const (
	minBits = 10 // 1 KiB
	maxBits = 26 // 64 MiB; larger buffers are not recycled
	classes = 4 * (maxBits - minBits)
)

// Buffer is a byte slice that is recycled. The length of B is its capacity, so the user must
// remember how much of it is filled.
type Buffer struct {
	B     []byte
	class int // size class; -1: not recycled
}

// small holds the free buffers of up to smallSize bytes by class. The garbage collector empties
// these pools, so they do not grow an idle process.
var small [classes]sync.Pool

// smallSize is the size of the largest class that uses a sync.Pool. Larger buffers are expensive to
// replace: a new buffer costs a page fault for each 4 KiB, which is more than most requests cost
// otherwise. While the heap is small, the garbage collector runs, and empties the pools, every few
// megabytes. So largeBuffers keeps the larger buffers.
const smallSize = 32 << 10

// Get returns a buffer of at least n bytes with undefined contents.
func Get(n int) *Buffer {
	class, size := classOf(n)
	switch {
	case n > smallSize && n > budget.Process().Limits.Shared()/16:
		collectFor(n)
		fallthrough
	case class < 0:
		return &Buffer{B: make([]byte, n), class: -1}
	case size <= smallSize:
		if b, ok := small[class].Get().(*Buffer); ok {
			return b
		}
	default:
		if b := large.get(class); b != nil {
			return b
		}
	}
	return &Buffer{B: make([]byte, size), class: class}
}

// collectFor runs the garbage collector if n more bytes would approach the memory limit. The runtime
// would only start to collect after the allocation, which is too late for a large one.
func collectFor(n int) {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	if heap[0].Value.Uint64()+uint64(n) > uint64(budget.Process().Limits.Shared()/3*2) {
		runtime.GC()
	}
}

// Wrap returns a buffer that is not recycled.
func Wrap(b []byte) *Buffer { return &Buffer{B: b, class: -1} }

// Release recycles b, which may be nil. The caller must not use b or a part of it afterwards.
func (b *Buffer) Release() {
	switch {
	case b == nil || b.class < 0:
	case len(b.B) <= smallSize:
		small[b.class].Put(b)
	default:
		large.putBuffer(b)
	}
}

// classOf returns the smallest class that holds n bytes, and the size of its buffers. It returns -1
// if n is too large for all classes.
func classOf(n int) (class, size int) {
	if n <= 1<<minBits {
		n = 1<<minBits + 1
	}
	octave := bits.Len(uint(n-1)) - 1 // 2^octave < n <= 2^(octave+1)
	if octave >= maxBits {
		return -1, 0
	}
	step := 1 << (octave - 2)
	quarter := (n - 1 - 1<<octave) / step // 0..3
	return 4*(octave-minBits) + quarter, 1<<octave + (quarter+1)*step
}
