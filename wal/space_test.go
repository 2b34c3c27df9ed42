package wal

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/sys/syserr"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/wal/vfs"
)

const memorySize = 16 << 20

// memoryFS is a tmpfs under a memory limit: no write fails, and only Statfs shows that it is full.
type memoryFS struct {
	vfs.FS
	used      atomic.Int64 // the test adds what it has appended
	uncharged int64
}

func (m *memoryFS) Statfs(string) (vfs.Space, error) {
	return vfs.Space{Total: memorySize + m.uncharged, Usable: max(0, memorySize-m.used.Load()), IsMemory: true,
		Uncharged: m.uncharged}, nil
}

// openLog opens a log in a directory of its own.
func (m *memoryFS) openLog(t *testing.T, logger *slog.Logger) *Log {
	d, err := OpenDir(filepath.Join(t.TempDir(), "logs"), Options{FS: m, Logger: logger, Now: func() time.Time { return time.Unix(1, 0) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return logOf(t, d, "t-0")
}

// append appends a batch, and reports whether it had space.
func (m *memoryFS) append(t *testing.T, l *Log, size int) bool {
	t.Helper()
	b := testBatch(l.End(), 1, size, 1)
	err := l.Append(b, setOf(b))
	if err == nil {
		m.used.Add(int64(size))
	} else if !syserr.IsNoSpace(err) || errors.Is(err, ErrOffline) {
		t.Fatal(err)
	}
	return err == nil
}

// Each directory has its own allowance, also while the others fill the space.
func TestDirectoriesShareMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 1))
	fs := &memoryFS{FS: vfs.Unsynced}
	var logs []*Log
	for range 3 {
		logs = append(logs, fs.openLog(t, nil))
		fs.append(t, logs[len(logs)-1], 100)
	}
	for _, l := range logs {
		for fs.used.Load() <= memorySize && fs.append(t, l, 100+rng.IntN(100_000)) {
		}
	}
	if used := fs.used.Load(); used > memorySize || used < memorySize*9/10 {
		t.Errorf("the logs have %d bytes in a space of %d", used, memorySize)
	}
}

func TestFullMemory(t *testing.T) {
	var logged bytes.Buffer
	fs := &memoryFS{FS: vfs.Unsynced}
	l := fs.openLog(t, slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})))
	for _, size := range []int{100_000, 1000} {
		for fs.used.Load() <= memorySize && fs.append(t, l, size) {
		}
	}
	if text := logged.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "tmpfs") {
		t.Errorf("want one warning about the tmpfs, got %q", text)
	}

	offsets := logOf(t, l.dir, "offsets-0")
	offsets.SetPolicy(Policy{UsesReserve: true})
	commits := 0
	for ; commits < 1000 && fs.append(t, offsets, 1000); commits++ {
	}
	if want := memorySize / 20 / 1000; commits < want || commits > want+2 {
		t.Errorf("the reserve took %d batches, want %d", commits, want)
	}

	before := l.Size()
	if _, err := l.Retain(Retention{Bytes: memorySize / 2, Ms: -1, Upto: l.End()}); err != nil {
		t.Fatal(err)
	}
	if fs.used.Add(l.Size() - before); !fs.append(t, l, 100_000) {
		t.Errorf("retention has left %d of %d bytes, and no space", l.Size(), before)
	}
}

// Only compaction can free the space of a compacted log, and it has to write first.
func TestCompactionOfFullMemory(t *testing.T) {
	for _, keys := range []int64{5, memorySize / 50_000 / 5} { // the latter exceed the reserve
		testCompactionOfFullMemory(t, keys)
	}
}

func testCompactionOfFullMemory(t *testing.T, keys int64) {
	fs := &memoryFS{FS: vfs.Unsynced}
	l := fs.openLog(t, nil)
	value := strings.Repeat("v", 50_000)
	for fs.used.Load() <= memorySize {
		b := kvBatch(record.Uncompressed, []kv{{l.End(), 1, fmt.Sprint(l.End() % keys), value}})
		if l.Append(b, setOf(b)) != nil {
			break
		}
		fs.used.Store(l.Size())
	}
	clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: l.End()}})
	for _, s := range l.view.Load().segs {
		if size := s.size.Load(); size > l.dir.space.segmentBytes {
			t.Errorf("compaction has written %d bytes before it freed any", size)
		}
	}
	if fs.used.Store(l.Size()); !fs.append(t, l, memorySize/2) {
		t.Errorf("compaction has left %d bytes, and no space", l.Size())
	}
}

// A shared tmpfs, such as /tmp, can have far more files of other programs than the memory limit allows.
func TestUnchargedFilesTakeNoSpace(t *testing.T) {
	fs := &memoryFS{FS: vfs.Unsynced, uncharged: 100 * memorySize}
	l := fs.openLog(t, nil)
	for fs.used.Load() <= memorySize && fs.append(t, l, 100_000) {
	}
	if used, segments := fs.used.Load(), len(l.view.Load().segs); used < memorySize*9/10 || segments < 10 {
		t.Errorf("the log has %d bytes in %d segments, in a space of %d", used, segments, memorySize)
	}
}

// An append that waits for its log has written nothing that a query could show.
func TestWaitingAppendsTakeSpace(t *testing.T) {
	const size, appends = memorySize / 4, 8
	fs := &memoryFS{FS: vfs.Unsynced}
	d := fs.openLog(t, nil).dir
	var running sync.WaitGroup
	results := make(chan error, appends)
	var logs []*Log
	for i := range appends {
		l := logOf(t, d, fmt.Sprint("waiting-", i))
		l.mu.Lock()
		logs = append(logs, l)
		b := testBatch(0, 1, size, 1)
		running.Go(func() { results <- l.Append(b, setOf(b)) })
	}
	testwait.Condition(t, "the appends that do not fit have failed", func() bool { return len(results) >= appends-3 })
	for _, l := range logs {
		l.mu.Unlock()
	}
	running.Wait()
	if n := d.space.appending.Load(); n != 0 {
		t.Errorf("%d bytes still count as being appended", n)
	}
}
