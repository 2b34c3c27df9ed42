package nodehealth

import "sync/atomic"

// Kind is a kind of disk operation. Each is judged by itself, because writes into the page cache
// continue while a disk responds to no sync.
type Kind int

// The kinds of operations.
const (
	Write Kind = iota
	Sync
)

// Operation is a write or a sync in progress.
type Operation struct {
	of         *inFlight
	generation uint32
}

// End records that the operation has returned, with or without an error.
func (o Operation) End() {
	if o.of == nil {
		return
	}
	o.of.running[o.generation].Add(-1)
	if !o.of.progress.Load() {
		o.of.progress.Store(true)
	}
}

// inFlight finds the age of the oldest operation without reading a clock or allocating memory.
// Operations join the current generation. A tick starts the next generation only when the previous
// one has ended, so an operation of the previous generation is at least age ticks old.
type inFlight struct {
	current  atomic.Uint32 // 0 or 1
	running  [2]atomic.Int32
	progress atomic.Bool // an operation has ended since the last tick

	age     int // in ticks
	stalled int // consecutive ticks with an old operation, and without progress
}

func (f *inFlight) begin() Operation {
	generation := f.current.Load()
	f.running[generation].Add(1)
	return Operation{f, generation}
}

func (f *inFlight) busy() bool { return f.running[0].Load()+f.running[1].Load() > 0 }

func (f *inFlight) tick() {
	previous := 1 - f.current.Load()
	progress := f.progress.Swap(false)
	if f.running[previous].Load() == 0 {
		f.current.Store(previous)
		f.age, f.stalled = 0, 0
		return
	}
	f.age++
	if f.stalled++; progress {
		f.stalled = 0
	}
}

// hangs tells a hung disk from a busy one, on which a large sync can take long while others end.
func (f *inFlight) hangs() bool { return f.stalled >= hangTicks || f.age >= stuckTicks }
