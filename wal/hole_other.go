//go:build !linux && !darwin && !freebsd && !windows

package wal

func markSparse(uintptr) {}

// nextData returns pos, because the system does not report holes.
func nextData(_ uintptr, pos, _ int64) int64 { return pos }
