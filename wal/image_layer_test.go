package wal

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"weir/wal/vfs"
)

// lowerLayer is overlayfs with a directory of a container's image: its files can be renamed and
// removed, but no directory in it can be renamed.
type lowerLayer struct {
	vfs.FS
	dir string
}

func (l lowerLayer) Rename(from, to string) error {
	if info, err := l.Stat(from); err == nil && info.IsDir() && strings.HasPrefix(filepath.Clean(from), l.dir) {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.EXDEV}
	}
	return l.FS.Rename(from, to)
}

func openInImage(t *testing.T) (d *Dir, path string) {
	path = t.TempDir()
	d = open(t, path, Options{FS: lowerLayer{systemFS, filepath.Join(path, "t-0")}})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 40 << 10})
	for range 3 {
		appendBatch(t, l, 1, 30<<10, 1)
	}
	return d, path
}

func TestRemoveLogOfImage(t *testing.T) {
	d, path := openInImage(t)
	if err := d.Remove("t-0"); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(path, "t-0")); !notExist(err) || d.Offline() != nil {
		t.Errorf("the log's directory: %v; the log directory: %v", err, d.Offline())
	}
}

func TestSetAsideLogOfImage(t *testing.T) {
	d, _ := openInImage(t)
	stray, err := d.SetAside("t-0")
	if err != nil {
		t.Fatal(err)
	}
	if names, err := d.Names(); err != nil || len(names) > 0 {
		t.Errorf("the directory still has the logs %v: %v", names, err)
	}
	restored := t.TempDir()
	if err := os.Rename(stray, filepath.Join(restored, "t-0")); err != nil {
		t.Fatal(err)
	}
	if l := logOf(t, open(t, restored, Options{}), "t-0"); l.Start() != 0 || l.End() != 3 {
		t.Errorf("the stray log has the offsets %d to %d, want 0 to 3", l.Start(), l.End())
	}
}

// deniedBelow cannot look into a directory.
type deniedBelow struct {
	vfs.FS
	dir string
}

func (d deniedBelow) Stat(name string) (os.FileInfo, error) {
	if filepath.Dir(name) == d.dir {
		return nil, &os.PathError{Op: "stat", Path: name, Err: os.ErrPermission}
	}
	return d.FS.Stat(name)
}

func TestUnreadableLogIsListed(t *testing.T) {
	path := t.TempDir()
	if err := os.MkdirAll(filepath.Join(path, "t-0", dataDir), 0o755); err != nil {
		t.Fatal(err)
	}
	d := open(t, path, Options{FS: deniedBelow{systemFS, filepath.Join(path, "t-0")}})
	if names, err := d.Names(); err != nil || !slices.Equal(names, []string{"t-0"}) {
		t.Errorf("the logs are %v: %v", names, err)
	}
}
