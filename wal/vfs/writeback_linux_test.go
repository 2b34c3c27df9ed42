package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Package wal finds the method with a type assertion, and calls it on files that it only reads.
func TestWriteBack(t *testing.T) {
	name := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(name, make([]byte, 10_000), 0o644); err != nil {
		t.Fatal(err)
	}
	f, err := osFS{}.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	w := f.(interface{ WriteBack(off, n int64) error })
	if err := errors.Join(w.WriteBack(0, 8192), w.WriteBack(8192, 8192), f.Close()); err != nil {
		t.Error(err)
	}
	if err := w.WriteBack(0, 8192); !errors.Is(err, unix.EBADF) {
		t.Errorf("a closed file: %v", err)
	}
}
