package vfs

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heldFor := func(d time.Duration, held error) error {
			until := time.Now().Add(d)
			return retryInUse(func() error {
				if time.Now().Before(until) {
					return held
				}
				return nil
			})
		}
		for _, held := range []error{syscall.EACCES, syscall.EBUSY} {
			if err := heldFor(1900*time.Millisecond, held); err != nil {
				t.Errorf("a file that a virus scanner holds: %v", err)
			}
		}
		if err := heldFor(time.Hour, syscall.EACCES); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("a lasting EACCES: got %v, want a permission error", err)
		}
	})
}
