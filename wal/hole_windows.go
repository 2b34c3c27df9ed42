package wal

import (
	"encoding/binary"

	"golang.org/x/sys/windows"
)

// markSparse lets a file have holes. A file system that rejects this allocates the zeros.
func markSparse(fd uintptr) {
	var n uint32
	_ = windows.DeviceIoControl(windows.Handle(fd), windows.FSCTL_SET_SPARSE, nil, 0, nil, 0, &n, nil)
}

// nextData returns the first allocated position from pos on, end if there is none, and pos if that
// is unknown.
func nextData(fd uintptr, pos, end int64) int64 {
	const size = 16 // of a FILE_ALLOCATED_RANGE_BUFFER: position and length
	le := binary.LittleEndian
	query, first := make([]byte, size), make([]byte, size)
	le.PutUint64(query, uint64(pos))
	le.PutUint64(query[8:], uint64(end-pos))
	var n uint32
	err := windows.DeviceIoControl(windows.Handle(fd), windows.FSCTL_QUERY_ALLOCATED_RANGES,
		&query[0], size, &first[0], size, &n, nil)
	switch {
	case n == size: // ERROR_MORE_DATA only means that more ranges follow
		return int64(le.Uint64(first))
	case err == nil:
		return end
	}
	return pos
}
