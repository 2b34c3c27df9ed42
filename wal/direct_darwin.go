package wal

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"weir/wal/vfs"
)

// openDirect opens a file for reads that add nothing to the page cache.
func openDirect(fsys vfs.FS, path string) (vfs.File, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_NOCACHE, 1); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
