package wal

import (
	"os"
	"syscall"

	"weir/wal/vfs"
)

// openDirect opens a file for reads that bypass the page cache.
func openDirect(fsys vfs.FS, path string) (vfs.File, error) {
	return fsys.OpenFile(path, os.O_RDONLY|syscall.O_DIRECT|syscall.O_NOATIME, 0)
}
