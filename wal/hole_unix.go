//go:build linux || darwin || freebsd

package wal

import (
	"golang.org/x/sys/unix"

	"weir/internal/sys/syserr"
)

// markSparse does nothing, because every file can have holes.
func markSparse(uintptr) {}

// nextData returns the first allocated position from pos on, end if there is none, and pos if that
// is unknown. It moves the file's offset, which no reader uses.
func nextData(fd uintptr, pos, end int64) int64 {
	at, err := unix.Seek(int(fd), pos, unix.SEEK_DATA)
	switch {
	case err == nil:
		return at
	case syserr.IsBeyondData(err):
		return end
	}
	return pos
}
