//go:build !unix

package datadir

import (
	"io/fs"

	"weir/wal/vfs"
)

// inheritAccess does nothing, because new files inherit the permissions of their directory.
func inheritAccess(vfs.FS, string) error { return nil }

// DiskUsage returns the size of a file.
func DiskUsage(info fs.FileInfo) int64 { return info.Size() }
