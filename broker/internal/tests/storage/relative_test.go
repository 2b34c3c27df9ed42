package storage_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"weir/broker/datadir"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// enterLink makes root/current, a link to root/releases/1, the working directory.
func enterLink(t *testing.T) (root string) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows resolves .. before it follows symbolic links")
	}
	root, err := filepath.EvalSymlinks(t.TempDir())
	mustSucceed(t, errors.Join(err, os.MkdirAll(root+"/releases/1", 0o755), os.Symlink("releases/1", root+"/current")))
	t.Chdir(root + "/current")
	return root
}

func writeOrder(t *testing.T, settings ...string) {
	t.Helper()
	f := startFaulty(t, vfs.OS, settings...)
	f.mustCreate("orders", 1, nil)
	f.mustProduce("orders", 0, []byte("tea"))
	mustSucceed(t, f.stop())
}

func wantOrder(t *testing.T, disk vfs.FS, settings ...string) {
	t.Helper()
	f := startFaulty(t, disk, settings...)
	if got := f.all("orders", 0, 0); len(got) != 1 || got[0] != "tea" {
		t.Errorf("the topic has %v", got)
	}
	mustSucceed(t, f.stop())
}

func wantEntries(t *testing.T, dir string, want int) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != want {
		t.Errorf("%s has %v (%v), want %d entries", dir, entries, err, want)
	}
}

// split stores root/releases/name as release 994f6aca did if it was started in root/current.
func split(t *testing.T, root, name string) {
	dir, twin := root+"/releases/"+name, root+"/"+name
	mustSucceed(t, os.Mkdir(twin, 0o755))
	entries, err := os.ReadDir(dir)
	mustSucceed(t, err)
	for _, e := range entries {
		from, to := filepath.Join(dir, e.Name()), filepath.Join(twin, e.Name())
		if e.Name() == direntry.Metadata {
			mustSucceed(t, errors.Join(os.Mkdir(to, 0o700), os.Rename(from+"/log", to+"/log"), os.Mkdir(from+"/log", 0o700),
				os.WriteFile(from+"/log/00000000000000000001", nil, 0o600)))
		} else if direntry.IsLog(e.Name()) || e.Name() == direntry.WALCheckpoint {
			mustSucceed(t, os.Rename(from, to))
		}
	}
}

func TestParentOfLinkedWorkingDirectory(t *testing.T) {
	root := enterLink(t)
	settings := []string{"log.dirs=../data,./../more", "metadata.log.dir=../meta"}
	writeOrder(t, settings...)
	wantEntries(t, root, 2)
	t.Chdir(root + "/releases/1")
	wantOrder(t, vfs.OS, settings...)
}

func TestSplitDirectoryIsJoined(t *testing.T) {
	for _, from := range []string{"current", "releases/1"} {
		for _, metadata := range []string{"data", "meta"} {
			root := enterLink(t)
			settings := []string{"log.dirs=../data", "metadata.log.dir=../" + metadata}
			writeOrder(t, settings...)
			split(t, root, "data")
			if metadata != "data" {
				split(t, root, metadata)
			}
			mustSucceed(t, os.WriteFile(root+"/data/notes", nil, 0o644))
			t.Chdir(root + "/" + from)
			wantOrder(t, vfs.OS, settings...)
			wantEntries(t, root, 3)
			wantEntries(t, root+"/data", 1)
		}
	}
}

// twoDisks has the directory releases on a file system of its own.
type twoDisks struct{ vfs.FS }

func (d twoDisks) Rename(from, to string) error {
	isReal := func(path string) bool { return strings.Contains(path, "/releases/") }
	if isReal(from) != isReal(to) {
		return syscall.EXDEV
	}
	return d.FS.Rename(from, to)
}

func TestInterruptedJoin(t *testing.T) {
	root := enterLink(t)
	writeOrder(t, "log.dirs=../data")
	split(t, root, "data")
	saved := t.TempDir()
	testbed.CopyTree(t, root+"/data", saved+"/twin")
	testbed.CopyTree(t, root+"/releases/data", saved+"/data")
	settings, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": "../data"}))
	mustSucceed(t, err)
	for _, disks := range []vfs.FS{vfs.Unsynced, twoDisks{vfs.Unsynced}} {
		for n, isDone := 1, false; !isDone; n++ {
			mustSucceed(t, errors.Join(os.RemoveAll(root+"/data"), os.RemoveAll(root+"/releases/data")))
			testbed.CopyTree(t, saved+"/twin", root+"/data")
			testbed.CopyTree(t, saved+"/data", root+"/releases/data")
			crashing := vfs.NewFault(disks, "")
			crashing.Crash(n, vfs.Only(vfs.Rename, vfs.Remove, vfs.Write))
			_ = datadir.JoinSplit(crashing, settings, slog.New(slog.DiscardHandler)) // fails unless n is too high
			isDone = !crashing.Fired()
			wantOrder(t, disks, "log.dirs=../data")
		}
	}
}

func TestTwinReplacesNoLogs(t *testing.T) {
	root := enterLink(t)
	writeOrder(t, "log.dirs=../data")
	writeOrder(t, "log.dirs="+root+"/data")
	wantOrder(t, vfs.OS, "log.dirs=../data")
	wantOrder(t, vfs.OS, "log.dirs="+root+"/data") // it is another node's

	mustSucceed(t, os.Remove(root+"/data/"+direntry.MetaProperties))
	startsNot(t, "with logs in both", "log.dirs=../data", root+"/data", root+"/releases/data")
	t.Chdir(root + "/releases/1")
	wantOrder(t, vfs.OS, "log.dirs=../data")
}
