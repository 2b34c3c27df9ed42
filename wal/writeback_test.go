package wal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/internal/testkit/testwait"
	"weir/wal/vfs"
)

// steppedFS reports the steps and syncs of segments.
type steppedFS struct {
	vfs.FS
	step func(off int64) error // off is syncCalled for a sync
}

const syncCalled = -1

type steppedFile struct {
	vfs.File
	step func(off int64) error
}

func (s steppedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if _, ok := parseSegment(filepath.Base(name)); !ok || err != nil {
		return f, err
	}
	return steppedFile{f, s.step}, nil
}

func (f steppedFile) WriteBack(off, _ int64) error { return f.step(off) }
func (f steppedFile) Sync() error                  { return f.step(syncCalled) }

// steppedLog is a log whose segments take three steps. It begins with a full one.
type steppedLog struct {
	*Log
	calls  []int64      // of step; only the goroutine that is busy appends
	second func() error // runs in the second call
	late   atomic.Int64 // the clock, as a duration
}

func newSteppedLog(t *testing.T) *steppedLog {
	l := new(steppedLog)
	step := func(off int64) error {
		if l.calls = append(l.calls, off); len(l.calls) == 2 {
			return l.second()
		}
		return nil
	}
	now := func() time.Time { return time.Unix(1e9, l.late.Load()) }
	l.Log = logOf(t, open(t, t.TempDir(), Options{FS: steppedFS{vfs.Unsynced, step}, Now: now}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 3 * maxStep})
	l.fill(t, 1)
	l.dir.background.wait() // a second worker would halve the steps
	return l
}

// fill appends n segments.
func (l *steppedLog) fill(t *testing.T, n int) {
	for range n {
		appendBatch(t, l.Log, 1, 2*maxStep+100, 1)
	}
}

// check compares the calls and the durable offset when sealing has ended.
func (l *steppedLog) check(t *testing.T, synced int64, calls ...int64) {
	t.Helper()
	l.dir.background.wait()
	if !slices.Equal(l.calls, calls) || l.Synced() != synced {
		t.Errorf("calls %v, synced %d; want %v, %d", l.calls, l.Synced(), calls, synced)
	}
}

// Appends and rolls continue during a step, and each segment is synced before the next one's steps.
func TestSealWritesBackInSteps(t *testing.T) {
	l := newSteppedLog(t)
	var blocked, appended atomic.Bool
	l.second = func() error {
		blocked.Store(true)
		testwait.Condition(t, "the appends end", appended.Load)
		return nil
	}
	l.fill(t, 1)
	testwait.Condition(t, "a step blocks", blocked.Load)
	l.fill(t, 2)
	appended.Store(true)
	l.check(t, 3, slices.Repeat([]int64{0, maxStep, 2 * maxStep, syncCalled}, 3)...)
}

func TestWorkersDivideTheStep(t *testing.T) {
	for busy, calls := range map[int][]int64{
		0: {0, maxStep, 2 * maxStep, syncCalled},
		2: {0, maxStep / 2, maxStep, 3 * maxStep / 2, 2 * maxStep, syncCalled},
	} {
		l := newSteppedLog(t)
		l.second = func() error {
			l.late.Add(int64(busy) * int64(maxWriteBack-1)) // they divide the time, too
			return nil
		}
		sealed := make(chan struct{})
		l.dir.background.setMax(busy)
		for range busy {
			l.dir.background.add(func() { <-sealed })
		}
		l.fill(t, 1)
		if err := l.sealSegments(); err != nil {
			t.Error(err)
		}
		close(sealed)
		l.check(t, 1, calls...)
	}
}

func TestStepsEndForAWaitingSync(t *testing.T) {
	l := newSteppedLog(t)
	synced := make(chan error, 1)
	l.second = func() error {
		go func() { synced <- l.Sync(1) }()
		testwait.Condition(t, "Sync waits", l.syncAwaited.Load)
		return nil
	}
	l.fill(t, 1)
	l.check(t, 1, 0, maxStep, syncCalled)
	if err := <-synced; err != nil {
		t.Fatal(err)
	}
	l.fill(t, 1) // nobody waits for this one
	l.check(t, 2, 0, maxStep, syncCalled, 0, maxStep, 2*maxStep, syncCalled)
}

func TestSlowStepsEnd(t *testing.T) {
	l := newSteppedLog(t)
	l.second = func() error {
		l.late.Add(int64(maxWriteBack))
		return nil
	}
	l.fill(t, 1)
	l.check(t, 1, 0, maxStep, syncCalled)
}

// The step has consumed the error, so a sync would succeed although the records are lost.
func TestFailedStepIsAFailedSync(t *testing.T) {
	for _, what := range []error{syscall.EIO, syscall.ENOSPC} {
		l := newSteppedLog(t)
		l.second = func() error { return what }
		l.fill(t, 1)
		l.check(t, 0, 0, maxStep)
		l.dir.probeSpace()
		if err := l.Sync(1); !errors.Is(err, ErrOffline) {
			t.Errorf("Sync after %v: %v", what, err)
		}
	}
}
