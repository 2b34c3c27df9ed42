package raft

import (
	"testing"
	"testing/synctest"

	"weir/internal/syserr"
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
