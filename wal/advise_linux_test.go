package wal

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"weir/protocol/record"
)

// bytesFromDisk returns how many bytes run has requested from disks.
func bytesFromDisk(t *testing.T, run func()) int {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	count := func() (n int) {
		text, err := os.ReadFile("/proc/thread-self/io")
		if err != nil {
			t.Skipf("the kernel does not count reads: %v", err)
		}
		_, rest, _ := strings.Cut(string(text), "read_bytes:")
		_, err = fmt.Sscan(rest, &n)
		noError(t, err)
		return n
	}
	before := count()
	run()
	return count() - before
}

// The plan of uncached batches requests all of them from the disk, not only the pages of their headers.
func TestPlanAsksForReadAhead(t *testing.T) {
	path, _ := writeBacklog(t, func(int) (int, int64) { return 40_000, 0 })
	l := logOf(t, open(t, path, Options{}), "t-0")
	f, err := os.Open(l.view.Load().segs[1].path())
	noError(t, err)
	defer f.Close()
	evict := func() {
		noError(t, f.Sync())
		noError(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	}
	const size = 10 * 40_000
	evict()
	if bytesFromDisk(t, func() { noError(t, readDescriptor(int(f.Fd()), make([]byte, size), 0)) }) < size {
		t.Skip("the file system has no page cache in front of a disk")
	}
	evict()
	var d record.Data
	defer d.Release()
	n := bytesFromDisk(t, func() { noError(t, l.Read(&d, l.view.Load().segs[1].base+1, l.End(), size, true)) })
	if d.Size != size || n < size/2 {
		t.Errorf("a plan of %d bytes has requested %d", d.Size, n)
	}
}
