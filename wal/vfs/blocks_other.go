//go:build unix && !linux

package vfs

import "syscall"

// blockSize returns the unit of the counts in st.
func blockSize(st *syscall.Statfs_t) int64 { return int64(st.Bsize) }

// isTmpfs returns false, because only Linux counts files toward a memory limit.
func isTmpfs(*syscall.Statfs_t) bool { return false }
