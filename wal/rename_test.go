package wal

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"weir/internal/testkit/testseed"
	"weir/wal/vfs"
)

// renaming writes a log with several files, a hint and a log start above 0, and renames it.
func (h *history) renaming(path string, fsys vfs.FS) (d *Dir, err error) {
	d, err = OpenDir(path, Options{FS: fsys, ReserveBytes: -1, probeInterval: time.Hour})
	if err != nil {
		return nil, err
	}
	l, err := d.Log("new")
	if err != nil {
		return d, err
	}
	l.SetPolicy(Policy{SegmentBytes: 20000})
	for _, step := range []func() error{
		func() error { return h.append(l, 100, 9000, 9000) },
		func() error { return h.sync(l) },
		func() error { return h.append(l, 15000, 70000, 100) },
		func() error { return h.sync(l) },
		func() error { l.SetHint("hw", 3); h.maxStart = 4; return l.SetStart(4) },
		func() error { h.start = 4; return h.append(l, 100) },
		func() error { return d.Rename("new", "t-0") },
		func() error { h.durable = h.acked; d.background.wait(); return nil },
	} {
		if err := step(); err != nil {
			return d, err
		}
	}
	return d, nil
}

func TestRename(t *testing.T) {
	h, path := newHistory(), t.TempDir()
	d, err := h.renaming(path, vfs.OS)
	if err != nil {
		t.Fatal(err)
	}
	l := logOf(t, d, "t-0")
	if hw, ok := l.Hint("hw"); l.Start() != 4 || l.End() != h.acked || l.Synced() != h.acked || !ok || hw != 3 {
		t.Errorf("renamed log is [%d, %d), synced up to %d, hint %d", l.Start(), l.End(), l.Synced(), hw)
	}
	if names, err := d.Names(); err != nil || !slices.Equal(names, []string{"t-0"}) {
		t.Errorf("got logs %q, %v, want only the new name", names, err)
	}
	if err := h.append(l, 100); err != nil { // the log accepts appends
		t.Fatal(err)
	}
	other := logOf(t, d, "new") // the old name can be used for a new, empty log
	if err := newHistory().append(other, 100); err != nil || other.Start() != 0 || other.End() != 2 {
		t.Errorf("new log with the old name is [%d, %d), %v", other.Start(), other.End(), err)
	}
	if err := d.Rename("new", "t-0"); !errors.Is(err, os.ErrExist) {
		t.Errorf("renaming to a used name returned %v", err)
	}
	if err := d.Rename("none", "x"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("renaming a log without files returned %v", err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	h.check(t, path, false)
}

// TestRenameCrashes lets the machine crash at every operation of a rename. The log must then be
// complete under one of the two names.
func TestRenameCrashes(t *testing.T) {
	long(t)
	t.Parallel()
	seed := testseed.Get(t)
	rnd := rand.New(rand.NewPCG(seed, 3))
	for n, moved, again := 1, 0, 0; ; n++ {
		h, path := newHistory(), t.TempDir()
		f := vfs.NewFault(vfs.OS, t.TempDir())
		f.Crash(n, vfs.Only(vfs.Sync, vfs.SyncDir, vfs.Rename, vfs.Remove, vfs.Create, vfs.Truncate, vfs.Write))
		d, err := h.renaming(path, f)
		if d != nil {
			crash(t, d)
		}
		if !f.Fired() {
			if err != nil || again == 20 {
				t.Fatal(moved, err)
			}
			if moved > 0 {
				t.Logf("%d crashes", n-1)
				return
			}
			// The number of operations differs slightly between runs because of background work.
			// The last ones were missed in this run.
			again++
			n -= 4
			continue
		}
		images := 2
		if _, err := os.Stat(path + "/t-0"); err == nil {
			images = 12 // in some of them the log has its new name
		}
		for range images {
			image := t.TempDir()
			if err := f.CrashImage(path, image, rnd); err != nil {
				t.Fatal(err)
			}
			d := open(t, image, Options{})
			names, err := d.Names()
			if err != nil || len(names) > 1 {
				t.Fatalf("after a crash at operation %d: got logs %q, %v", n, names, err)
			}
			if slices.Equal(names, []string{"new"}) {
				if err := d.Rename("new", "t-0"); err != nil { // renaming can be repeated
					t.Fatal(err)
				}
			} else if len(names) == 1 {
				moved++
			}
			d.Close()
			h.check(t, image, true)
			if t.Failed() {
				t.Fatalf("wrong log after a crash at operation %d", n)
			}
			os.RemoveAll(image)
		}
	}
}
