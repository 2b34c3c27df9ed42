package raft

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/controller"
)

// A crash right after the new snapshot leaves the old log and the old snapshots beside it.
func TestInterruptedRebuild(t *testing.T) {
	c := testConfig(t.TempDir())
	n := start(t, c)
	if err := errors.Join(n.TakeSnapshot(), n.Propose(t.Context(), &controller.NoOpRecord{}), n.Close()); err != nil {
		t.Fatal(err)
	}
	img, _, err := controller.Recover(n.Image(), nil, 1000, 100, 1)
	if err == nil {
		err = Rebuild(nil, c.Dir, img, []Server{{c.NodeID, "node-1", true}}, c.Logger, time.Now())
	}
	moved, globErr := filepath.Glob(filepath.Join(c.Dir, strayName, "*", "*"))
	if err != nil || globErr != nil || len(moved) < 2 {
		t.Fatal(moved, err, globErr)
	}
	for _, path := range moved {
		to := filepath.Join(c.Dir, snapshotsName, filepath.Base(path))
		if filepath.Base(path) == logName {
			to = filepath.Join(c.Dir, logName)
		}
		if err := os.Rename(path, to); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		n = start(t, c)
		if err := errors.Join(n.Propose(t.Context(), &controller.NoOpRecord{}), n.Close()); err != nil || n.Image().Offset <= 1000 {
			t.Fatalf("offset %d, error %v", n.Image().Offset, err)
		}
	}
}
