package vfs

import (
	"syscall"
	"testing"
)

func TestBlockSizeOfVirtiofs(t *testing.T) {
	if got := blockSize(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("blocks have %d bytes, want 4096", got)
	}
}
