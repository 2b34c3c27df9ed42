package raft

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"weir/internal/report/nodehealth"
	"weir/wal/vfs"
)

// disk writes files and directories durably, unless it is unsynced. Every change to the directory
// goes through it. Reads use the operating system directly.
type disk struct {
	fs       vfs.FS // nil means vfs.OS
	unsynced bool
	health   *nodehealth.Disk
}

func (d disk) files() vfs.FS {
	files := d.fs
	if files == nil {
		files = vfs.OS
	}
	if d.unsynced {
		return vfs.WithoutSync(files)
	}
	return files
}

// synced returns the disk for repairs, which are always durable.
func (d disk) synced() disk {
	d.unsynced = false
	return d
}

// direct runs a change that cannot use vfs.FS. See vfs.Gate for the kinds.
func (d disk) direct(kind vfs.Kind, path string, change func() error) error {
	return vfs.Direct(d.fs, vfs.Op{Kind: kind, Path: path}, change)
}

// replaceFile replaces a file atomically: a crash leaves either the old or the new one.
func (d disk) replaceFile(dir, name string, b []byte) error {
	return vfs.ReplaceFile(d.files(), filepath.Join(dir, name), b, vfs.PrivateFile)
}

// writeZeros creates a file that only takes space, without a sync.
func (d disk) writeZeros(path string, size int) error {
	f, err := d.files().Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, size))
	return errors.Join(err, f.Close())
}

// syncDir makes the file names in a directory durable.
func (d disk) syncDir(dir string) error { return d.files().SyncDir(dir) }

// syncInherited makes the names in a metadata directory durable. A killed process may have left a
// new segment, snapshot or vote under a name that only the page cache has.
func (d disk) syncInherited(dir string) error {
	for _, path := range []string{filepath.Join(dir, snapshotsName), filepath.Join(dir, logName), dir} {
		if err := d.syncDir(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// snapshotStore is Raft's store, which writes and syncs its files itself, behind disk.direct.
type snapshotStore struct {
	raft.SnapshotStore
	disk   disk
	dir    string
	retain int
}

func (d disk) openSnapshots(dir string, retain int, logger *slog.Logger) (raft.SnapshotStore, error) {
	s := &snapshotStore{disk: d, dir: filepath.Join(dir, snapshotsName), retain: retain}
	return s, d.direct(vfs.Rename, dir, func() (err error) {
		s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, retain, newRaftLogger(logger, false))
		return err
	})
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configurationIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	// Wait for a descriptor first, because each failure of the library leaves a directory behind.
	if _, err := listSnapshots(filepath.Dir(s.dir)); err != nil {
		return nil, err
	}
	sink := &snapshotSink{store: s}
	return sink, s.disk.direct(vfs.Create, s.dir, func() (err error) {
		sink.SnapshotSink, err = s.SnapshotStore.Create(version, index, term, c, configurationIndex, t)
		if err == nil {
			hideFromOthers(filepath.Join(s.dir, sink.ID()+".tmp", snapshotDataName))
		}
		return err
	})
}

// hideFromOthers restricts a file that the library has just created, while it is still empty. Some
// file systems have no modes, which must not prevent a snapshot.
func hideFromOthers(path string) {
	if info, err := os.Stat(path); err == nil { // any error: see above
		_ = os.Chmod(path, info.Mode()&^0o007)
	}
}

type snapshotSink struct {
	raft.SnapshotSink
	store   *snapshotStore
	checked bool // Raft closes a sink that Persist has closed already
}

// Close implements raft.SnapshotSink.
func (s *snapshotSink) Close() error {
	err := s.store.disk.direct(vfs.Rename, s.store.dir, s.SnapshotSink.Close)
	if err != nil {
		_ = s.Cancel() // releases the file if Close was prevented, and does nothing otherwise
		// The library leaves an incomplete snapshot behind. If it stays, it only takes space.
		_ = s.store.disk.files().RemoveAll(filepath.Join(s.store.dir, s.ID()+".tmp"))
	} else if !s.checked {
		err = s.store.disk.checkSnapshotLayout(filepath.Dir(s.store.dir), s.ID())
		s.checked = err == nil
	}
	return err
}
