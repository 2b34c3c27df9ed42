package metrics

import (
	"os"
	"runtime"
	rt "runtime/metrics"
	"strconv"
	"strings"

	"weir/internal/sys/cputime"
	"weir/internal/sys/memuse"
)

// System has data about the process from the Go runtime and the operating system.
type System struct {
	CPUSeconds            float64
	CPUs                  int
	DiskRead, DiskWritten int64 // bytes, or -1 if not known
	HeapBytes, GCs        int64
	GCSeconds             float64
	Goroutines            int

	memoryLimit   int64 // 0 without a limit
	memoryHolders []memuse.Holder
}

// ReadSystem reads the state of the process.
func ReadSystem() System {
	samples := []rt.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/cpu/classes/gc/pause:cpu-seconds"},
	}
	rt.Read(samples)
	s := System{
		CPUSeconds: cputime.Used().Seconds(),
		CPUs:       runtime.GOMAXPROCS(0),
		Goroutines: runtime.NumGoroutine(),
		HeapBytes:  int64(samples[0].Value.Uint64()),
		GCs:        int64(samples[1].Value.Uint64()),
		GCSeconds:  samples[2].Value.Float64(),
	}
	if use := memuse.Measure(); use.Limits.Memory > 0 {
		s.memoryLimit, s.memoryHolders = use.Limits.Memory, use.Holders()
	}
	io, _ := os.ReadFile("/proc/self/io") // Linux only
	s.DiskRead = numberAfter(string(io), "\nread_bytes: ")
	s.DiskWritten = numberAfter(string(io), "\nwrite_bytes: ")
	return s
}

// numberAfter returns the number after a key, or -1.
func numberAfter(text, key string) int64 {
	_, rest, _ := strings.Cut(text, key)
	digits, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return -1
	}
	return n
}
