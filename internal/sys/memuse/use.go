package memuse

import (
	"runtime/metrics"

	"weir/internal/sys/budget"
)

// Use is the memory that counts toward a limit, and that neither the kernel nor the garbage
// collector can reclaim. The zero value is that of a process without a limit.
type Use struct {
	Limits budget.Limits

	heap                          int64 // live at the end of the last garbage collection
	stacks, runtime               int64
	tmpfs, kernel, otherProcesses int64 // only for the limit of a cgroup
}

// Measure returns the use of this process. Of two limits, it chooses the one that is closer.
func Measure() Use {
	limits, group := budget.Process().Limits, budget.ProcessCgroup()
	if limits.Memory == 0 {
		return Use{}
	}
	use, resident := readRuntime()
	use.Limits = limits
	if charges, ok := group.ReadCharges(); ok {
		return use.inCgroup(group.Limits, charges, resident)
	}
	return use
}

// readRuntime returns the use of the Go runtime, and its size including garbage and free pages.
func readRuntime() (use Use, resident int64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	resident, free, objects, stacks, live := value(0)-value(1), value(2), value(3), value(4), value(5)
	return Use{heap: live, stacks: stacks, runtime: resident - free - objects - stacks}, resident
}

// inCgroup adds the charges of a cgroup, unless the runtime alone is closer to its own limit.
func (u Use) inCgroup(limits budget.Limits, c budget.Charges, resident int64) Use {
	all := u
	all.Limits, all.tmpfs, all.kernel, all.otherProcesses = limits, c.Tmpfs, c.Kernel, max(0, c.Anonymous-resident)
	if u.fullness() > all.fullness() {
		return u
	}
	return all
}

// Total returns the sum of all holders, in bytes.
func (u Use) Total() int64 {
	return u.heap + u.stacks + u.runtime + u.tmpfs + u.kernel + u.otherProcesses
}

// fullness returns the use in percent of the part of the limit that is meant for data.
func (u Use) fullness() int64 { return u.Total() * 100 / max(u.Limits.Heap(), 1) }
