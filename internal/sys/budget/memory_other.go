//go:build !linux

package budget

// findSystemMemory returns no limit, because Weir knows none of this operating system.
func findSystemMemory() Limits { return Limits{} }

func findCgroup() Cgroup { return Cgroup{} }

// findMachineMemory returns the memory of a usual machine.
func findMachineMemory() int64 { return 4 << 30 }
