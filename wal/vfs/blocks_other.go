//go:build unix && !linux

package vfs

import "syscall"

// blockSize returns the unit of the counts in st.
func blockSize(st *syscall.Statfs_t) int64 { return int64(st.Bsize) }
