//go:build !linux

package vfs

// WillNeed does nothing: only Linux is asked for read-ahead.
func WillNeed(File, int64, int64) {}
