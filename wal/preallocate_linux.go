package wal

import (
	"os"
	"syscall"
	"time"
)

const (
	ext4Magic = 0xef53
	keepSize  = 1 // FALLOC_FL_KEEP_SIZE
)

// isOnExt4 reports whether blocks ahead are known to help. XFS allocates ahead by itself, Btrfs
// would no longer compress the file, and tmpfs would fill memory.
func isOnExt4(f *os.File) bool {
	var fs syscall.Statfs_t
	return syscall.Fstatfs(int(f.Fd()), &fs) == nil && fs.Type == ext4Magic
}

func allocateBlocks(f *os.File, pos, n int64) {
	_ = syscall.Fallocate(int(f.Fd()), keepSize, pos, n)
}

// freeBlocks keeps the time of the last write, which is the age of records without timestamps.
func freeBlocks(f *os.File) {
	info, err := f.Stat()
	if err != nil || f.Truncate(info.Size()) != nil {
		return
	}
	// A volume that was mounted since may have another file with this name.
	if named, err := os.Stat(f.Name()); err == nil && os.SameFile(info, named) { // any error: Chtimes would fail too
		_ = os.Chtimes(f.Name(), time.Time{}, info.ModTime())
	}
}
