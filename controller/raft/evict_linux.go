package raft

import (
	"os"

	"golang.org/x/sys/unix"
)

// evictPages drops a synced file from the page cache, which would hide damage on the disk. After a
// failure, the next read may get cached data.
func evictPages(path string) {
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
}
