package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"weir/internal/sys/budget"
)

// ballast returns unused memory that makes the garbage collector run less often. The heap of a
// broker or a command has only a few megabytes. Without the ballast, the garbage collector would run many times
// a second under load, and empty the buffer pools each time. Nothing writes to the ballast, so it
// takes address space, but no memory. It counts against the runtime's memory limit, so it is smaller
// if that is low.
func ballast() []byte { return make([]byte, min(16<<20, budget.Process().Limits.Shared()/32)) }

// postponeCollection lets the heap reach 64 MiB, or the memory limit, before the next garbage collection. It suits a
// command that recycles its buffers: while its heap grows to their size, collections free nothing.
// The setting is undone once, by that collection or by end, so it cannot overwrite a later one.
func postponeCollection() (end func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	debug.SetGCPercent(16 * usualPercent) // the runtime's least heap is 4 MiB for each 100 percent
	end = sync.OnceFunc(func() { debug.SetGCPercent(usualPercent) })
	runtime.AddCleanup(new([64]byte), func(end func()) { end() }, end)
	return end
}

const (
	usualPercent = 100 // Go's default: the garbage is as large as what is in use
	largePercent = 60
	largeHeap    = 96 << 20
)

// gcPercentFor returns how large the garbage may become, in percent of what is in use. By default,
// a broker with 100,000 partitions that were written once would keep twice the memory that it
// needs, for as long as two minutes.
func gcPercentFor(inUse uint64) int {
	if inUse < largeHeap {
		return usualPercent
	}
	return largePercent
}

// limitGarbage obeys the memory limit of the container, and chooses the collector's targets again
// after each garbage collection. A user's GOGC has precedence.
func limitGarbage() {
	obeyMemoryLimit()
	yieldToTmpfs()
	percent, adapts := usualPercent, os.Getenv("GOGC") == ""
	afterEachCollection(func() {
		if next := gcPercentFor(measureHeap()); adapts && next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
		yieldToTmpfs()
	})
}

func afterEachCollection(f func()) {
	// The allocator packs objects of less than 16 bytes into blocks, and frees a block only as a
	// whole. A larger object is freed on its own.
	sign := new([64]byte)
	runtime.AddCleanup(sign, func(f func()) {
		f()
		afterEachCollection(f)
	}, f)
}

// measureHeap returns the size of the objects that the last garbage collection has kept.
func measureHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
