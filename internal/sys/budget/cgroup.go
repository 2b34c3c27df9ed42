package budget

import (
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
)

// Cgroup is a control group with a memory limit. The zero value is none.
type Cgroup struct {
	Limits        // Files is not set
	Dir    string // in the cgroup file system
}

// ProcessCgroup returns the control group with the lowest limit among those of this process. It
// also applies if GOMEMLIMIT or ulimit -d is lower.
var ProcessCgroup = sync.OnceValue(findCgroup)

// Charges is the memory of a control group that the kernel cannot reclaim without swap, in bytes.
type Charges struct {
	Limit     int64
	Anonymous int64 // heaps and stacks of all its processes
	Tmpfs     int64 // files that its processes have written to any tmpfs, and shared memory
	Kernel    int64 // socket buffers, page tables and the like
}

// ReadCharges returns the current charges, or false if they are unknown.
func (g Cgroup) ReadCharges() (Charges, bool) {
	if g.Memory == 0 {
		return Charges{}, false
	}
	text, err := os.ReadFile(path.Join(g.Dir, "memory.stat"))
	c := Charges{Limit: g.Memory}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		n, _ := strconv.ParseInt(value, 10, 64)
		// The keys with "total_" are those of version 1. It does not charge sockets, and does not tell
		// the kernel's caches from its other memory.
		switch key {
		case "anon", "total_rss":
			c.Anonymous = n
		case "shmem", "total_shmem":
			c.Tmpfs = max(c.Tmpfs, n) // in version 1, shmem omits the groups below
		case "sock", "kernel_stack", "pagetables", "slab_unreclaimable":
			c.Kernel += n
		}
	}
	return c, err == nil
}

// Total returns the sum of the charges.
func (c Charges) Total() int64 { return c.Anonymous + c.Tmpfs + c.Kernel }

// TmpfsSpace returns how many more bytes may be written to a tmpfs.
//
// Files cannot be taken back, so a part of the limit is kept for the heap to grow into, however
// small the heap is now. If the processes already use more than that, a margin remains.
func (c Charges) TmpfsSpace() int64 {
	const code = 12 << 20 // the pages of the program that a busy broker executes
	kept := min(c.Limit/2+code, 1<<30)
	return max(0, min(c.Limit-kept-c.Tmpfs, c.Limit-kept/5-c.Total()))
}
