package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	tidwall "github.com/tidwall/wal"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// Each test covers a weakness of tidwall/wal, and the code that hides it.

// TestTrapTailMemory: tidwall/wal keeps the whole last file in memory, including what it has read
// in Open.
func TestTrapTailMemory(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	check := func() {
		t.Helper()
		tail := tailOf(l.handle.wal)
		if b, p := tail.ebuf, tail.epos; b != nil || p != nil {
			t.Fatalf("tidwall/wal keeps %d bytes and %d positions", cap(b), cap(p))
		}
	}
	for range 3 {
		appendBatch(t, l, 1, 10000, 1)
		check()
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	l = logOf(t, open(t, path, Options{}), "t-0")
	appendBatch(t, l, 1, 100, 1)
	check()
	// The same applies after a failed write.
	swapFile(l.handle.wal, readOnly(t)).Close()
	h := l.handle
	if err := h.append(99, make([]byte, 10)); err == nil {
		t.Fatal("an entry with a wrong index was written")
	}
	tail := tailOf(h.wal)
	if b := tail.ebuf; b != nil {
		t.Fatal("tidwall/wal keeps the failed entry")
	}
}

func readOnly(t *testing.T) *os.File {
	f, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// TestTrapBatchCopy: a batch of tidwall/wal contains a copy of its data, and never frees the
// memory.
func TestTrapBatchCopy(t *testing.T) {
	var b tidwall.Batch
	data := make([]byte, 1000)
	lendBatch(&b, 1, data)
	got := fieldsOfBatch(&b).datas
	if &got[0] != &data[0] || len(got) != len(data) {
		t.Error("the batch contains a copy of the data")
	}
	takeBatch(&b)
	if got := fieldsOfBatch(&b).datas; cap(got) != 0 {
		t.Error("the batch still refers to the caller's data")
	}
}

// TestTrapCycle: tidwall/wal syncs its file during a write when one of its own segments is full.
func TestTrapCycle(t *testing.T) {
	long(t)
	t.Parallel()
	o := libraryOptions()
	if !o.NoSync || !o.AllowEmpty || o.SegmentSize < 1<<40 || libraryOptions() == o {
		// Open changes its options, so two calls must not share them.
		t.Fatalf("wrong options for tidwall/wal: %+v", o)
	}
	d := open(t, t.TempDir(), Options{})
	l := logOf(t, d, "t-0")
	for range 100 {
		appendBatch(t, l, 1, 1<<20, 1)
	}
	for _, s := range l.view.Load().segs {
		if s.size.Load() > maxFileBytes {
			t.Errorf("file has %d bytes", s.size.Load())
		}
	}
}

// TestTrapOpenReadsTail: Open reads the whole last file.
func TestTrapOpenReadsTail(t *testing.T) {
	ways(t, func(t *testing.T, o Options) {
		for _, size := range []int{maxReopenBytes / 2, 1 << 20} {
			path := t.TempDir()
			d := open(t, path, o)
			appendBatch(t, logOf(t, d, "t-0"), 1, size, 1)
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
			l := logOf(t, open(t, path, o), "t-0")
			appendBatch(t, l, 1, 100, 1)
			if rolled := l.tail().index != 1; rolled != (size > maxReopenBytes) {
				t.Errorf("last file of %d bytes: new file started: %v", size, rolled)
			}
		}
	})
}

// TestTrapOpenListsFiles: Open asks the system about each file of the log. So a new file must not
// cost more in a log with many.
func TestTrapOpenListsFiles(t *testing.T) {
	long(t)
	d := open(t, t.TempDir(), Options{FS: systemFS})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	grow := func() {
		appendBatch(t, l, 1, 100, 1)
		d.background.wait() // so that sealing counts for the file that causes it
	}
	few := testing.AllocsPerRun(20, grow)
	for range 500 {
		grow()
	}
	if many := testing.AllocsPerRun(20, grow); many > 2*few {
		t.Errorf("a new file costs %v allocations after 500 files, and %v after 20", many, few)
	}
}

// gatedFS blocks every sync of a file until the test allows it.
type gatedFS struct {
	vfs.FS
	reached, gate chan struct{}
}
type gatedFile struct {
	vfs.File
	fs *gatedFS
}

func (g *gatedFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := g.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, "/wal/") {
		return f, err
	}
	return gatedFile{f, g}, nil
}

func (f gatedFile) Sync() error {
	f.fs.reached <- struct{}{}
	<-f.fs.gate
	return f.File.Sync()
}

// TestTrapSyncBlocks: Sync of tidwall/wal holds its lock, so that appends and reads wait for the
// disk, and every caller needs its own fsync.
func TestTrapSyncBlocks(t *testing.T) {
	g := &gatedFS{FS: vfs.OS, reached: make(chan struct{}), gate: make(chan struct{})}
	d := open(t, t.TempDir(), Options{FS: g})
	l := logOf(t, d, "t-0")
	appendBatch(t, l, 1, 100, 1)
	done := make(chan error, 100)
	go func() { done <- l.Sync(1) }()
	<-g.reached
	for range 50 {
		appendBatch(t, l, 1, 100, 1)
		read(t, l, 0, l.End(), 1<<20, true)
		end := l.End()
		go func() { done <- l.Sync(end) }()
	}
	if l.Synced() != 0 {
		t.Fatalf("synced up to %d while the sync is still running", l.Synced())
	}
	g.gate <- struct{}{}
	// All callers that arrived in the meantime share the next sync. Very late ones may need a
	// third.
	for turns := 0; ; {
		select {
		case <-g.reached:
			if turns++; turns > 3 {
				t.Fatal("every caller needed its own sync")
			}
			g.gate <- struct{}{}
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
		}
		if l.Synced() == 51 {
			break
		}
	}
	go func() { // Close may sync once more
		for range g.reached {
			g.gate <- struct{}{}
		}
	}()
}

// countingFS counts the operations on each directory and file.
type countingFS struct {
	vfs.FS
	mu    sync.Mutex
	count map[string]int
}

func (c *countingFS) note(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count[what]++
}

func (c *countingFS) SyncDir(name string) error {
	c.note("syncdir " + filepath.Base(name))
	return c.FS.SyncDir(name)
}
func (c *countingFS) Stat(name string) (os.FileInfo, error) {
	c.note("stat")
	return c.FS.Stat(name)
}
func (c *countingFS) ReadDir(name string) ([]os.DirEntry, error) {
	c.note("readdir")
	return c.FS.ReadDir(name)
}
func (c *countingFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	c.note("open")
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &countingFile{f, c}, nil
}

type countingFile struct {
	vfs.File
	fs *countingFS
}

func (f *countingFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.note("read")
	n, err := f.File.ReadAt(p, off)
	f.fs.mu.Lock()
	f.fs.count["read bytes"] += n
	f.fs.mu.Unlock()
	return n, err
}

// TestTrapDirectorySync: tidwall/wal never syncs a directory.
func TestTrapDirectorySync(t *testing.T) {
	c := &countingFS{FS: vfs.OS, count: map[string]int{}}
	path := t.TempDir()
	d := open(t, path, Options{FS: c})
	l := logOf(t, d, "t-0")
	appendBatch(t, l, 1, 100, 1)
	if err := l.Sync(1); err != nil {
		t.Fatal(err)
	}
	want := []string{"syncdir wal", "syncdir t-0", "syncdir " + filepath.Base(path)}
	for _, what := range want {
		if c.count[what] != 1 {
			t.Errorf("%s occurred %d times, want once", what, c.count[what])
		}
	}
	appendBatch(t, l, 1, 100, 1)
	if err := l.Sync(2); err != nil || c.count["syncdir wal"] != 1 {
		t.Errorf("a sync without new files synced the directory, or failed: %v", err)
	}
	l.SetPolicy(Policy{SegmentBytes: 1})
	appendBatch(t, l, 1, 100, 1)
	d.background.wait()
	if c.count["syncdir wal"] != 2 {
		t.Error("the name of a new file was not synced")
	}
}

// breakHandle makes the handle of l write to a full device, or to a file that cannot be written.
func breakHandle(t *testing.T, l *Log, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Skip(err)
	}
	swapFile(l.handle.wal, f).Close()
}

// TestTrapFailedWrite: after a failed write, tidwall/wal keeps the failed entry and would write the
// next one after it.
func TestTrapFailedWrite(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no /dev/full")
	}
	path := t.TempDir()
	events := make(chan string, 10)
	o := Options{
		probeInterval: time.Millisecond,
		OnOffline:     func(string, error) { events <- "offline" },
		OnOnline:      func(string) { events <- "online" },
	}
	d := open(t, path, o)
	l := logOf(t, d, "t-0")
	want := appendBatch(t, l, 1, 5000, 1)
	for range 5 {
		breakHandle(t, l, "/dev/full")
		b := testBatch(l.End(), 1, 3000, 1)
		err := l.Append(b, setOf(b))
		if !errors.Is(err, ErrOffline) || !errors.Is(err, syscall.ENOSPC) || l.End() != setOf(want).Next {
			t.Fatalf("append to a full disk: %v, end %d", err, l.End())
		}
		if e := <-events; e != "offline" {
			t.Fatal(e)
		}
		if e := <-events; e != "online" {
			t.Fatal(e)
		}
		want = append(want, appendBatch(t, l, 1, 4000, 7)...)
		if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes, want %d", len(got), len(want))
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	plain, err := tidwall.Open(path+"/t-0/wal", libraryOptions())
	if err != nil {
		t.Fatalf("tidwall/wal cannot open the log: %v", err)
	}
	plain.Close()
	l = logOf(t, open(t, path, Options{}), "t-0")
	if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
		t.Fatal("wrong data after a restart")
	}
}

// TestTrapRollFails: if tidwall/wal cannot create its next file, its handle is unusable.
func TestTrapRollFails(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	d := open(t, t.TempDir(), Options{FS: f})
	l := logOf(t, d, "t-0")
	want := appendBatch(t, l, 1, 100, 1)
	l.SetPolicy(Policy{SegmentBytes: 150})
	f.Fail(1, syscall.EMFILE, vfs.Only(vfs.Create))
	b := testBatch(1, 1, 100, 1)
	if err := l.Append(b, setOf(b)); !errors.Is(err, syscall.EMFILE) || errors.Is(err, ErrOffline) {
		t.Fatalf("append without free file descriptors returned %v", err)
	}
	for range 5 {
		want = append(want, appendBatch(t, l, 1, 100, 1)...)
	}
	if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) || len(l.view.Load().segs) != 6 {
		t.Fatalf("read %d bytes, want %d", len(got), len(want))
	}
}

// TestTrapRetentionOnFullDisk: the truncations of tidwall/wal need free space.
func TestTrapRetentionOnFullDisk(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	d := open(t, t.TempDir(), Options{FS: f, probeInterval: time.Hour})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1000})
	for range 20 {
		appendBatch(t, l, 1, 600, 1)
	}
	d.background.wait()
	full := func(op vfs.Op) bool { return op.Kind == vfs.Write || op.Kind == vfs.Create }
	d.fail("test", syscall.ENOSPC)
	for n := range 3 {
		f.Fail(1, syscall.ENOSPC, full)
		removed, err := l.Retain(Retention{Bytes: int64(1200 * (3 - n)), Ms: -1, Upto: l.End()})
		if err != nil || !removed || !f.Fired() {
			t.Fatalf("retention on a full disk: %v, %v", removed, err)
		}
	}
	files, _ := filepath.Glob(l.walPath() + "/*")
	if len(files) > 3 {
		t.Fatalf("wrong number of remaining files: %d", len(files))
	}
}

// TestTrapTruncateRewrites: tidwall/wal rewrites the last file to truncate it.
func TestTrapTruncateRewrites(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	for range 100 {
		appendBatch(t, l, 1, 10000, 1)
	}
	before, _ := os.Stat(tailFile(t, l))
	if err := l.TruncateTo(50); err != nil || l.End() != 50 {
		t.Fatal(err, l.End())
	}
	after, _ := os.Stat(l.view.Load().segs[0].path())
	if !os.SameFile(before, after) {
		t.Error("the file was rewritten")
	}
	appendBatch(t, l, 1, 100, 1)
}

// removingFS counts removals during which tidwall/wal might list the directory.
type removingFS struct {
	vfs.FS
	l     *Log
	races int
}

func (r *removingFS) Remove(name string) error {
	if strings.Contains(name, "/wal/") && r.l.names.TryLock() {
		r.l.names.Unlock()
		r.races++
	}
	return r.FS.Remove(name)
}

// TestTrapListingRaces: Open of tidwall/wal lists the directory, and fails if a file vanishes at
// the same time.
func TestTrapListingRaces(t *testing.T) {
	r := &removingFS{FS: vfs.OS}
	l := logOf(t, open(t, t.TempDir(), Options{FS: r}), "t-0")
	r.l = l
	l.SetPolicy(Policy{SegmentBytes: 100})
	for range 20 {
		appendBatch(t, l, 1, 100, 1)
	}
	if _, err := l.Retain(Retention{Bytes: 500, Ms: -1, Upto: 1 << 60}); err != nil {
		t.Error(err)
	}
	if err := l.SetStart(18); err != nil {
		t.Error(err)
	}
	if files, _ := filepath.Glob(l.walPath() + "/*"); len(files) > 3 || r.races > 0 {
		t.Fatalf("%d files are left, and %d were removed while the directory could be listed", len(files), r.races)
	}
}

// TestTrapUnlinkedFilesKeepSpace checks that no open descriptor keeps the space of a deleted file.
func TestTrapUnlinkedFilesKeepSpace(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not list descriptors")
	}
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 100 << 10})
	for range 10 {
		appendBatch(t, l, 1, 90<<10, 1)
	}
	var d record.Data
	if err := l.Read(&d, 0, l.End(), 200<<10, true); err != nil {
		t.Fatal(err)
	}
	for from := int64(0); from < l.End(); from++ {
		read(t, l, from, l.End(), 1, true)
	}
	l.dir.background.wait()
	if _, err := l.Retain(Retention{Bytes: 0, Ms: -1, Upto: l.End()}); err != nil {
		t.Fatal(err)
	}
	// A reader that already has the pieces can continue.
	if got := collect(t, &d); len(got) != 180<<10 {
		t.Fatalf("read %d bytes from a deleted file", len(got))
	}
	if n := deletedDescriptors(t, l.path); n == 0 {
		t.Fatal("the test does not find the reader's descriptor")
	}
	d.Release()
	l.dir.background.wait() // a sync may still have the file open
	if n := deletedDescriptors(t, l.path); n != 0 {
		t.Fatalf("descriptors of deleted files are still open: %d", n)
	}
	if l.Start() != 10 || l.End() != 10 || l.Size() != 0 {
		t.Fatalf("log is [%d, %d) with %d bytes", l.Start(), l.End(), l.Size())
	}
}

func deletedDescriptors(t *testing.T, below string) (n int) {
	links, _ := filepath.Glob("/proc/self/fd/*") // a missing directory is no error
	if len(links) == 0 {
		t.Skip("only Linux lists the files of descriptors")
	}
	for _, link := range links {
		if to, _ := os.Readlink(link); strings.HasPrefix(to, below) && strings.HasSuffix(to, "(deleted)") {
			n++
		}
	}
	return n
}

var _ io.Closer = (*Dir)(nil)

func ExampleOpenDir() {
	dir, err := os.MkdirTemp("", "wal")
	if err != nil {
		return
	}
	defer os.RemoveAll(dir)
	d, err := OpenDir(dir, Options{})
	if err != nil {
		return
	}
	defer d.Close()
	l, err := d.Log("topic-0")
	if err != nil {
		return
	}
	batch := testBatch(0, 3, 200, 1000)
	if err := l.Append(batch, setOf(batch)); err != nil {
		return
	}
	fmt.Println(l.Start(), l.End())
	// Output: 0 3
}
