package raft

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/tidwall/wal"

	"weir/wal/vfs"
	"weir/wal/vfs/vfstest"
)

// scarceFS begins a shortage before and after each operation of a library.
type scarceFS struct {
	*vfs.Fault
	begin func()
}

func (f scarceFS) Enter(vfs.Op) error { f.begin(); return nil }
func (f scarceFS) Leave(vfs.Op)       { f.begin() }

// TestStoresOutOfDescriptors lets the kernel reject an open at each step of the stores.
func TestStoresOutOfDescriptors(t *testing.T) {
	dir, shortage := t.TempDir(), vfstest.NewShortage(t)
	steps := 0
	f := scarceFS{vfs.NewFault(vfs.Unsynced, ""), func() {
		if steps++; steps%5 != 0 { // a truncation is repeated as a whole
			shortage.Begin()
		} else {
			shortage.End()
		}
	}}
	f.Fail(1, errors.New("never"), func(vfs.Op) bool { shortage.Begin(); return false })
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		shortage.Begin()
	}
	s, err := openLog(filepath.Join(dir, logName), disk{fs: f}, check, check)
	check(err)
	defer s.close()
	want := map[uint64]*raft.Log{}
	for i := uint64(1); i <= 8; i++ {
		want[i] = entry(i, segmentBytes/2)
		check(s.StoreLog(want[i]))
	}
	sameLog(t, s, want)
	for _, i := range []uint64{1, 8} {
		check(s.DeleteRange(i, i))
		delete(want, i)
		sameLog(t, s, want)
	}
	check(s.DeleteRange(2, 7))
	check(s.StoreLog(entry(20, 1)))
	stable, _, err := openStable(dir, check, check)
	check(err)
	stable.disk = disk{fs: f}
	check(stable.SetUint64([]byte(keyCurrentTerm), 2))
}

func TestTruncationStopsHalfway(t *testing.T) {
	s := testLog(t, t.TempDir())
	want := map[uint64]*raft.Log{1: entry(1, 1), 2: entry(2, 2)}
	first := s.log
	err := errors.Join(
		s.StoreLogs([]*raft.Log{want[1], entry(2, 1)}),
		s.truncate(func(log *wal.Log, index uint64) error {
			if err := log.TruncateBack(index); err != nil || log != first {
				return err
			}
			return errors.Join(log.Close(), &os.PathError{Op: "open", Err: syscall.EMFILE})
		}, 1),
		s.StoreLog(want[2]),
	)
	if err != nil {
		t.Fatal(err)
	}
	sameLog(t, s, want)
}

// skippingSnapshots lists like the library when it cannot open any snapshot.
type skippingSnapshots struct{ raft.SnapshotStore }

func (skippingSnapshots) List() ([]*raft.SnapshotMeta, error) { return nil, nil }

func TestSnapshotsOutOfDescriptors(t *testing.T) {
	dir, shortage := t.TempDir(), vfstest.NewShortage(t)
	store, err := disk{}.openSnapshots(dir, 2, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	shortage.Begin()
	sink, err := store.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, nil)
	if err != nil || sink.Close() != nil {
		t.Fatalf("cannot write a snapshot: %v", err)
	}
	s := store.(*snapshotStore)
	for _, s.SnapshotStore = range []raft.SnapshotStore{s.SnapshotStore, skippingSnapshots{s.SnapshotStore}} {
		shortage.Begin()
		if list, err := s.List(); err != nil || len(list) != 1 {
			t.Fatalf("got %v, %v, want one snapshot", list, err)
		}
	}
	shortage.Begin()
	_, data, err := s.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	data.Close()

	if sink, err = store.Create(raft.SnapshotVersionMax, 6, 1, raft.Configuration{}, 1, nil); err != nil {
		t.Fatal(err)
	}
	shortage.Begin()
	err = sink.Close()
	if entries, _ := awaitDir(s.dir); !errors.Is(err, syscall.EMFILE) || len(entries) != 1 {
		t.Errorf("got %v and the snapshots %v, want EMFILE and only the first one", err, entries)
	}
}
