package wal

import (
	"bytes"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/wal/vfs"
)

func checkpointTail(t *testing.T, l *Log, want bool) {
	t.Helper()
	if wasDue, err := l.CheckpointTail(5000); err != nil || wasDue != want {
		t.Fatalf("CheckpointTail returns %v, %v; want %v", wasDue, err, want)
	}
}

func TestCheckpointTailNeedsEnoughBytes(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	for _, step := range []struct {
		bytes int
		isDue bool
	}{{3000, false}, {3000, true}, {100, false}, {100, false}, {5000, true}, {70_000, true}} {
		appendBatch(t, l, 1, step.bytes, 1)
		checkpointTail(t, l, step.isDue)
	}
	noError(t, d.Close())
	checkpointTail(t, logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0"), false)
}

// An index must not cover records that were appended after the sync began.
func TestCheckpointTailYieldsToAppends(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{FS: vfs.Unsynced}), "t-0")
	appendBatch(t, l, 1, 6000, 1)
	appended := false
	l.dir.fs = syncDirHook{l.dir.fs, func() {
		if !appended {
			appended = true
			appendBatch(t, l, 1, 100, 1)
		}
	}}
	checkpointTail(t, l, true)
	if _, ok := l.readSidecarHead(1); ok || !appended {
		t.Errorf("has an index: %v; appended: %v", ok, appended)
	}
}

type syncDirHook struct {
	vfs.FS
	before func()
}

func (h syncDirHook) SyncDir(name string) error { h.before(); return h.FS.SyncDir(name) }

// The index of an idle log becomes outdated by appends, rolls and truncations.
func TestCrashAfterCheckpointTail(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 1))
	path, fsys := filepath.Join(t.TempDir(), "d"), vfs.NewFault(vfs.Unsynced, t.TempDir())
	d := open(t, path, Options{FS: fsys})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 60_000})
	var batches [][]byte
	durable := 0
	for range 60 {
		switch rnd.IntN(8) {
		case 0:
			batches = batches[:max(0, len(batches)-rnd.IntN(4))]
			durable = min(durable, len(batches))
			noError(t, l.TruncateTo(int64(len(batches))))
		case 1, 2, 3:
			wasDue, err := l.CheckpointTail(1)
			if noError(t, err); wasDue {
				durable = len(batches)
			}
		default:
			batches = append(batches, appendBatch(t, l, 1, 100<<rnd.IntN(9), 1))
		}
		d.background.wait()
		image := filepath.Join(t.TempDir(), "d")
		noError(t, fsys.CrashImage(path, image, rnd))
		crashed := open(t, image, Options{FS: vfs.Unsynced})
		got := logOf(t, crashed, "t-0")
		if end := int(got.End()); end < durable || end > len(batches) || len(got.Damage()) > 0 ||
			!bytes.Equal(readAllOf(t, got, 1<<20), bytes.Join(batches[:end], nil)) {
			t.Fatalf("log ends at %d with damage %v; %d of %d batches were durable", end, got.Damage(), durable, len(batches))
		}
		noError(t, crashed.Close())
	}
}
