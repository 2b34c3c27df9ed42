package raft

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/tidwall/wal"

	"weir/internal/sys/descriptor"
	"weir/internal/sys/syserr"
	"weir/internal/sys/workdir"
	"weir/wal/vfs"
)

// vfs.OS waits while the process is out of descriptors. This file does the same for what bypasses
// it: reads, and the libraries. Only writing a snapshot can fail, and Raft repeats that.

func awaitFile(path string) ([]byte, error) {
	return descriptor.Await(func() ([]byte, error) { return os.ReadFile(path) })
}

func awaitDir(path string) ([]fs.DirEntry, error) {
	return descriptor.Await(func() ([]fs.DirEntry, error) { return os.ReadDir(path) })
}

func openWAL(dir string, options *wal.Options) (*wal.Log, error) {
	dir, err := workdir.Abs(dir) // the library's own resolution can lead to another directory
	if err != nil {
		return nil, err
	}
	return descriptor.Await(func() (*wal.Log, error) {
		log, err := wal.Open(dir, options)
		if p, ok := errors.AsType[*fs.PathError](err); ok && syserr.IsOutOfDescriptors(err) &&
			filepath.Base(p.Path) != filepath.Base(dir) {
			runtime.GC() // the library opens the last segment twice, and may have leaked the first file
		}
		return log, err
	})
}

// truncate runs one of the library's truncations, which are idempotent. If it stops halfway, the
// library is unusable, and completes it when it is opened again.
func (s *logStore) truncate(cut func(*wal.Log, uint64) error, index uint64) error {
	return descriptor.Retry(func() error {
		err := s.disk.direct(vfs.Create, s.dir, func() error { return cut(s.log, index) })
		if !syserr.IsOutOfDescriptors(err) {
			return err
		}
		_ = s.log.Close() // all entries were synced, and the file may be closed already
		return cmp.Or(s.openLibrary(), err)
	})
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (meta *raft.SnapshotMeta, data io.ReadCloser, err error) {
	err = descriptor.Retry(func() error {
		meta, data, err = s.SnapshotStore.Open(id)
		return err
	})
	return meta, data, err
}

// List implements raft.SnapshotStore. It includes intact snapshots that the library has skipped
// because it could not open them.
func (s *snapshotStore) List() (list []*raft.SnapshotMeta, err error) {
	known, err := descriptor.Await(s.SnapshotStore.List)
	if err != nil {
		return nil, err
	}
	stored, err := listSnapshots(filepath.Dir(s.dir))
	for _, x := range stored {
		isSame := func(m *raft.SnapshotMeta) bool { return m.ID == filepath.Base(x.path) }
		if i := slices.IndexFunc(known, isSame); i >= 0 {
			list = append(list, known[i])
		} else if c, _, _ := x.read(position{}); c != nil { // otherwise the library was right
			list = append(list, &c.SnapshotMeta)
		}
	}
	return list[:min(len(list), s.retain)], err
}
