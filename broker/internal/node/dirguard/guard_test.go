package dirguard

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"weir/wal/vfs"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// guarded returns a guard of one directory, and the errors that it reports.
func guarded(t *testing.T, path string) (*Guard, vfs.FS, chan error) {
	reported := make(chan error, 10)
	g := New([]string{path}, func(err error) { reported <- err })
	t.Cleanup(g.Close)
	return g, g.Wrap(vfs.Unsynced), reported
}

func replace(t *testing.T, path string) {
	t.Helper()
	must(t, os.Rename(path, path+".old"), os.Mkdir(path, 0o755), os.WriteFile(filepath.Join(path, "f"), []byte("theirs"), 0o644))
}

func TestReplacedDirectoryIsNotChanged(t *testing.T) {
	second := func(_ any, err error) error { return err }
	for name, change := range map[string]func(files vfs.FS, f string) error{
		"open":      func(files vfs.FS, f string) error { return second(files.OpenFile(f, os.O_WRONLY|os.O_TRUNC, 0)) },
		"create":    func(files vfs.FS, f string) error { return second(files.Create(f)) },
		"lock":      func(files vfs.FS, f string) error { return second(files.Lock(f + "2")) },
		"list":      func(files vfs.FS, f string) error { return second(files.ReadDir(filepath.Dir(f))) },
		"rename":    func(files vfs.FS, f string) error { return files.Rename(f, f+"2") },
		"tryRename": func(files vfs.FS, f string) error { return vfs.TryRename(files, f, f+"2") },
		"remove":    vfs.FS.Remove,
		"removeAll": vfs.FS.RemoveAll,
		"mkdir":     func(files vfs.FS, f string) error { return files.MkdirAll(f+"2", 0o755) },
		"truncate":  func(files vfs.FS, f string) error { return files.Truncate(f, 0) },
		"direct": func(files vfs.FS, f string) error {
			return vfs.Direct(files, vfs.Op{Kind: vfs.Rename, Path: f}, func() error { return os.Remove(f) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "data")
			g, files, reported := guarded(t, path)
			must(t, files.MkdirAll(path, 0o755), vfs.ReplaceFile(files, filepath.Join(path, "meta.properties"), nil, 0o644))
			replace(t, path)
			if err := change(files, filepath.Join(path, "f")); !errors.Is(err, ErrReplaced) || len(reported) != 1 || g.Err() == nil {
				t.Fatalf("got %v and %d reports", err, len(reported))
			}
			entries, _ := os.ReadDir(path)
			if text, _ := os.ReadFile(filepath.Join(path, "f")); len(entries) != 1 || string(text) != "theirs" {
				t.Errorf("the other directory has %v, and %q", entries, text)
			}
			must(t, files.MkdirAll(path+"2", 0o755), os.RemoveAll(path), os.Rename(path+".old", path))
			if err := files.SyncDir(path); !errors.Is(err, ErrReplaced) {
				t.Errorf("with the original directory back: %v", err)
			}
		})
	}
}

func TestIdleGuardNotices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "data")
		must(t, os.Mkdir(path, 0o755))
		g, _, reported := guarded(t, path)
		g.Watch()
		replace(t, path)
		select {
		case err := <-reported:
			if !errors.Is(err, ErrReplaced) {
				t.Errorf("got %v", err)
			}
		case <-time.After(3 * time.Second):
			t.Error("the replacement was not reported")
		}
	})
}

func TestMissingDirectoryHasFailed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	must(t, os.Mkdir(path, 0o755))
	g, files, _ := guarded(t, path)
	must(t, os.Rename(path, path+".old"))
	if err := files.MkdirAll(filepath.Join(path, "t-0"), 0o755); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("creating a log in a missing directory: %v", err)
	}
	must(t, os.WriteFile(path, nil, 0o644))
	if err := files.MkdirAll(filepath.Join(path, "t-0"), 0o755); err == nil || g.Err() != nil {
		t.Errorf("creating a log in a file: %v; the guard: %v", err, g.Err())
	}
}

func TestDirectoryAppearsWithOwner(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	_, files, _ := guarded(t, path)
	must(t, os.Mkdir(path, 0o755), os.WriteFile(filepath.Join(path, "meta.properties"), nil, 0o644))
	if _, err := files.Lock(filepath.Join(path, ".lock")); !errors.Is(err, ErrReplaced) {
		t.Errorf("got %v", err)
	}
}

func TestAppendIsNotChecked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	must(t, os.Mkdir(path, 0o755))
	g, files, _ := guarded(t, path)
	replace(t, path)
	_, err := files.Statfs(path)
	must(t, err, vfs.Direct(files, vfs.Op{Kind: vfs.Write, Path: filepath.Join(path, "f")}, func() error { return nil }), g.Err())
	if _, isGate := files.(vfs.Gate); isGate {
		t.Error("the file system is a Gate, for which appends allocate")
	}
}

// lateMount replaces a directory between the guard's check and the open.
type lateMount struct {
	vfs.FS
	mount func()
}

func (m lateMount) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	m.mount()
	return m.FS.OpenFile(name, flag, perm)
}

func TestReplacementDuringOpen(t *testing.T) {
	path := t.TempDir()
	g, _, _ := guarded(t, path)
	files := g.Wrap(lateMount{vfs.Unsynced, func() { replace(t, path) }})
	if _, err := files.OpenFile(filepath.Join(path, "f"), os.O_WRONLY, 0); !errors.Is(err, ErrReplaced) {
		t.Errorf("got %v", err)
	}
}

func TestReleasedDirectoryStopsNothing(t *testing.T) {
	path := t.TempDir()
	nested := filepath.Join(path, "nested")
	must(t, os.Mkdir(nested, 0o755))
	g := New([]string{path, nested}, func(err error) { t.Error(err) })
	defer g.Close()
	files := g.Wrap(vfs.Unsynced)
	g.Release(path)
	must(t, files.SyncDir(nested))
	g.Release(nested)
	replace(t, nested)
	if err := files.Remove(filepath.Join(nested, "f")); !errors.Is(err, errReleased) || g.Err() != nil {
		t.Errorf("got %v; the guard: %v", err, g.Err())
	}
}

func TestParentOfLinkedWorkingDirectory(t *testing.T) {
	root := t.TempDir()
	must(t, os.MkdirAll(root+"/app/r1", 0o755), os.Mkdir(root+"/app/data", 0o755))
	if runtime.GOOS == "windows" {
		t.Skip("Windows resolves .. before it follows symbolic links")
	}
	must(t, os.Symlink("app/r1", root+"/current"))
	t.Chdir(root + "/current")
	_, files, _ := guarded(t, "../data")
	replace(t, root+"/app/data")
	if err := files.Remove("../data/f"); !errors.Is(err, ErrReplaced) {
		t.Errorf("got %v", err)
	}
}
