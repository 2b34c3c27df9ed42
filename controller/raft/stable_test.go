package raft

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// While a term waits for disk space, the store can be read, and a later term does not overtake it.
func TestWaitForSpaceHoldsNoMutex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, err := openStable(t.TempDir(), func(err error) { t.Error(err) }, func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		files := vfs.NewFault(vfs.Unsynced, "")
		files.Fail(1, syserr.ErrNoSpace, vfs.Only(vfs.Write))
		s.disk.fs = files
		s.running.Store(true)
		first := make(chan error)
		go func() { first <- s.SetUint64([]byte(keyCurrentTerm), 1) }()
		synctest.Wait()
		if !s.mu.TryLock() {
			t.Fatal("the mutex is held", <-first)
		}
		s.mu.Unlock()
		if second, first := s.SetUint64([]byte(keyCurrentTerm), 2), <-first; first != nil || second != nil {
			t.Fatal(first, second)
		}
		if term, err := s.GetUint64([]byte(keyCurrentTerm)); term != 2 {
			t.Errorf("term %d, error %v", term, err)
		}
	})
}

// A joining node has no term yet, so its start writes one.
func TestFailedWriteAtStartIsAnError(t *testing.T) {
	for nth := 1; ; nth++ {
		c, files := testConfig(t.TempDir()), vfs.NewFault(vfs.Unsynced, "")
		c.FS, c.Found = files, Never
		files.Fail(nth, io.ErrShortWrite, func(op vfs.Op) bool { return op.Kind == vfs.Write && strings.HasSuffix(op.Path, "stable.tmp") })
		n, err := Start(c)
		if err == nil {
			if err := n.Close(); err != nil || nth < 3 {
				t.Errorf("the start has made %d writes (error: %v)", nth-1, err)
			}
			return
		}
		if !errors.Is(err, io.ErrShortWrite) {
			t.Fatal(err)
		}
	}
}
