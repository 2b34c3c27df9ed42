package buffer

import (
	"runtime"
	"sync"

	"weir/internal/sys/budget"
)

// maxLarge limits the total size of the large buffers that are kept for reuse, in bytes. A
// process with little memory keeps less.
const maxLarge = 32 << 20

// largeBuffers keeps free buffers of more than smallSize bytes. It drops the buffers that were not
// needed between two garbage collections. So a busy process keeps what it needs, and an idle
// process keeps none.
type largeBuffers struct {
	mu    sync.Mutex
	bytes int
	watch bool // the next garbage collection calls age
	kept  [classes]stack
}

// stack holds the free buffers of a class. The last one in is the first out, because it is the most
// likely to be in the processor's cache.
type stack struct {
	free []*Buffer
	low  int // minimum length of free since the last age: this many buffers were not needed
}

var large largeBuffers

func (l *largeBuffers) get(class int) *Buffer {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.kept[class]
	n := len(s.free) - 1
	if n < 0 {
		return nil
	}
	b := s.free[n]
	s.free[n] = nil
	s.free = s.free[:n]
	s.low = min(s.low, n)
	l.bytes -= len(b.B)
	return b
}

func (l *largeBuffers) putBuffer(b *Buffer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes+len(b.B) > min(maxLarge, budget.Process().Limits.Shared()/16) {
		return
	}
	s := &l.kept[b.class]
	s.free = append(s.free, b)
	l.bytes += len(b.B)
	if !l.watch {
		l.watch = true
		l.atCollection()
	}
}

// atCollection arranges for the next garbage collection to call age.
func (l *largeBuffers) atCollection() {
	// The allocator packs objects of less than 16 bytes into blocks, and frees a block only as a
	// whole. A larger object is freed on its own.
	sign := new([64]byte)
	runtime.AddCleanup(sign, func(l *largeBuffers) { l.age() }, l)
}

// age drops the buffers that were not needed since the last call.
func (l *largeBuffers) age() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.kept {
		s := &l.kept[i]
		for _, b := range s.free[:s.low] {
			l.bytes -= len(b.B)
		}
		n := copy(s.free, s.free[s.low:])
		clear(s.free[n:])
		s.free = s.free[:n]
		s.low = n
		if n == 0 {
			s.free = nil
		}
	}
	if l.watch = l.bytes > 0; l.watch {
		l.atCollection()
	}
}
