package tests_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/wal/vfs"
)

// failingNotes is a disk on which the note about Kafka's data can be saved only so often.
type failingNotes struct {
	vfs.FS
	left atomic.Int32
}

var errInterrupted = errors.New("interrupted")

func (f *failingNotes) Rename(from, to string) error {
	if filepath.Base(to) == "kafka-data" && f.left.Add(-1) < 0 {
		return errInterrupted
	}
	return f.FS.Rename(from, to)
}

// A first start can end before each of the steps that it notes. The next start loses no offset of a
// group, and shows no record of an aborted transaction.
func TestInterruptedFirstStart(t *testing.T) {
	t.Parallel()
	for saves := range int32(10) {
		dir, want := unpack(t, kafkadatatest.Kafka44Killed)
		cfg, _ := configOf(t, dir, "kafka.data.copy=false")
		disk := &failingNotes{FS: vfs.OS}
		disk.left.Store(saves)
		cfg.FS = disk
		b, err := broker.Start(t.Context(), cfg)
		if err == nil {
			must(t, b.Close())
			if saves < 2 {
				t.Errorf("the start saves its note only %d times", saves)
			}
			return
		}
		if !errors.Is(err, errInterrupted) {
			t.Fatal(err)
		}
		cfg.FS = nil
		to := broker.Export{Directory: t.TempDir()}
		_, err = cfg.Export(t.Context(), to)
		hasParts(t, fmt.Sprint(err), "start the broker")
		b = start(t, dir, brokertest.Set("kafka.data.copy", "false"))
		checkGroups(t, b, want)
		checkRecords(t, b, want, "first")
		must(t, b.Close())
	}
	t.Error("the broker never starts")
}

// syncWatch is a disk that reports the segments with unsynced writes at the moment when the note
// about Kafka's data becomes complete.
type syncWatch struct {
	vfs.FS
	mu         sync.Mutex
	unsynced   map[string]bool // by the name of each segment that was written
	atComplete map[string]bool
}

func (w *syncWatch) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	return w.watch(name, f), err
}

func (w *syncWatch) Create(name string) (vfs.File, error) {
	f, err := w.FS.Create(name)
	return w.watch(name, f), err
}

func (w *syncWatch) watch(name string, f vfs.File) vfs.File {
	if f == nil || strings.Trim(filepath.Base(name), "0123456789") != "" { // not a segment
		return f
	}
	return watchedFile{f, func(unsynced bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.unsynced[name] = unsynced
	}}
}

func (w *syncWatch) Rename(from, to string) error {
	if filepath.Base(to) == "kafka-data" {
		note, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.atComplete == nil && strings.Contains(string(note), `"complete":true`) {
			w.atComplete = maps.Clone(w.unsynced)
		}
	}
	return w.FS.Rename(from, to)
}

type watchedFile struct {
	vfs.File
	setUnsynced func(bool)
}

func (f watchedFile) Write(b []byte) (int, error) {
	f.setUnsynced(true)
	return f.File.Write(b)
}

func (f watchedFile) Sync() error {
	f.setUnsynced(false)
	return f.File.Sync()
}

// No later start repeats a complete first start. So the offsets of groups and the markers of
// transactions must be on the disk before the note says so.
func TestSyncBeforeComplete(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Killed)
	cfg, _ := configOf(t, dir, "kafka.data.copy=false")
	disk := &syncWatch{FS: vfs.Unsynced, unsynced: map[string]bool{}}
	cfg.FS = disk
	must(t, startWith(t, cfg).Close())
	if len(disk.atComplete) == 0 {
		t.Fatal("no segment was written before the note became complete")
	}
	for name, unsynced := range disk.atComplete {
		if unsynced {
			t.Errorf("%s is not synced", name)
		}
	}
}

// If somebody removes Kafka's files by hand, the partitions go on at their offsets.
func TestFilesAreGone(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	must(t, start(t, dir, brokertest.Set("kafka.data.copy", "false")).Close())
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		if e.Name() != "__cluster_metadata-9" {
			must(t, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	cfg, log := configOf(t, dir)
	if first, end := rangeOf(t, startWith(t, cfg), "orders-2", 0); first != 420 || end != 420 {
		t.Errorf("the offsets are %d to %d, want 420 to 420", first, end)
	}
	hasParts(t, log.String(), "Apache Kafka's segments are gone")
}

// refusingDisk is a disk on which no folder can be made.
type refusingDisk struct {
	vfs.FS
	err error
}

func (d refusingDisk) MkdirAll(string, fs.FileMode) error { return d.err }

// If Weir cannot write beside Kafka's data, the error names the way out.
func TestUnwritableDirectory(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	for refusal, advice := range map[error]string{
		syscall.ENOSPC: "free some space", syscall.EROFS: "needs write access to", fs.ErrPermission: "give it write access to",
	} {
		cfg, _ := configOf(t, dir)
		cfg.FS = refusingDisk{vfs.OS, refusal}
		_, err := broker.Start(t.Context(), cfg)
		hasParts(t, fmt.Sprint(err), advice)
	}
}
