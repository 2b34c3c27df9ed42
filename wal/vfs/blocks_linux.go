package vfs

import (
	"cmp"
	"syscall"
)

// blockSize returns the unit of the counts in st. On Linux that is Frsize. Bsize is the preferred
// size of a transfer, which is 256 times as large in a directory that a Mac shares by virtiofs.
func blockSize(st *syscall.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }

func isTmpfs(st *syscall.Statfs_t) bool {
	const tmpfsMagic = 0x01021994
	return st.Type == tmpfsMagic
}
