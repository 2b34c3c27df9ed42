//go:build unix

package testdisk

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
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

// newDisk returns a disk with the durable file d/a, which contains "old".
func newDisk(t *testing.T) *Disk {
	d, err := New(t.TempDir(), 1)
	must(t, err)
	must(t, d.FS().MkdirAll(d.Dir()+"/d", 0o755), vfs.ReplaceFile(d.FS(), d.Dir()+"/d/a", []byte("old"), 0o644))
	return d
}

func write(fsys vfs.FS, name string, flag int, text string) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|flag, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	return errors.Join(err, f.Close())
}

// describe lists the files below d with their contents.
func describe(t *testing.T, d *Disk) string {
	b, err := d.Backup()
	must(t, err)
	var files []string
	for _, f := range b.files {
		if !f.dir {
			files = append(files, fmt.Sprintf("%s=%s", strings.TrimPrefix(f.path, "d/"), f.data))
		}
	}
	return strings.Join(files, " ")
}

func TestPowerLossLeavesExactlyThePossibleStates(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f vfs.FS, dir string) error
		want   string
	}{
		"append":    {func(f vfs.FS, d string) error { return write(f, d+"a", os.O_APPEND, "er") }, "a=old|a=old\x00\x00|a=older"},
		"overwrite": {func(f vfs.FS, d string) error { return write(f, d+"a", 0, "newer") }, "a=newer|a=old"},
		"truncate":  {func(f vfs.FS, d string) error { return f.Truncate(d+"a", 1) }, "a=o|a=old"},
		"remove":    {func(f vfs.FS, d string) error { return f.RemoveAll(d + "a") }, "|a=old"},
		"replace":   {func(f vfs.FS, d string) error { return vfs.ReplaceFile(f, d+"a", []byte("new"), 0o644) }, "a=new"},
		"renames": {func(f vfs.FS, d string) error {
			return errors.Join(f.Rename(d+"a", d+"b"), f.MkdirAll(d+"s", 0o755), f.Rename(d+"b", d+"s/c"))
		}, "a=old|b=old|s/c=old"},
		"library appends": {func(f vfs.FS, d string) error {
			return vfs.Direct(f, vfs.Op{Kind: vfs.Write, Path: d + "a"}, func() error { return write(vfs.OS, d+"a", os.O_APPEND, "x") })
		}, "a=old|a=old\x00|a=oldx"},
		"library replaces": {func(_ vfs.FS, d string) error { return vfs.ReplaceFile(vfs.Unsynced, d+"a", []byte("newer"), 0o644) }, "a=newer"},
	} {
		d, seen := newDisk(t), map[string]bool{}
		backup, err := d.Backup()
		must(t, err)
		for range 40 {
			must(t, d.Restore(backup), c.change(d.FS(), d.Dir()+"/d/"))
			before := describe(t, d)
			if must(t, d.Crash(false)); describe(t, d) != before {
				t.Fatalf("%s: a kill has changed %q to %q", name, before, describe(t, d))
			}
			must(t, d.Crash(true))
			seen[describe(t, d)] = true
		}
		if got := strings.Join(slices.Sorted(maps.Keys(seen)), "|"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if left, _ := os.ReadDir(d.base); len(left) != 1 {
			t.Errorf("%s: %d generations remain", name, len(left))
		}
	}
}

func TestKilledProcessChangesNothing(t *testing.T) {
	d := newDisk(t)
	old, path, cuts := d.FS(), d.Dir()+"/d/a", 0
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	d.CrashAfter(2, false, func() { cuts++ })
	must(t, write(old, path, 0, "1"))
	if err := write(old, path, 0, "2"); !errors.Is(err, vfs.ErrCrashed) || cuts != 1 {
		t.Fatalf("error %v after %d cuts", err, cuts)
	}
	must(t, d.Crash(false), f.Truncate(0), f.Close())
	if old.Remove(d.Dir()+"/d/a") == nil || os.Remove(path) == nil || describe(t, d) != "a=1ld" {
		t.Fatalf("the files are %q", describe(t, d))
	}
	if must(t, d.Wipe()); describe(t, d) != "" {
		t.Fatal("Wipe has left files")
	}
}

func TestFaultsAndTimesOutlastCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, written := newDisk(t), time.Now()
		time.Sleep(time.Hour)
		d.SetFull(true)
		d.SetFailed("e", true)
		must(t, d.Crash(false), d.Crash(true), write(d.FS(), d.Dir()+"/e2", os.O_CREATE, ""))
		if info, err := d.FS().Stat(d.Dir() + "/d/a"); err != nil || !info.ModTime().Equal(written) {
			t.Errorf("Stat: %v, %v", info, err)
		}
		for name, want := range map[string]error{"/d/a": nil, "/d/b": syscall.ENOSPC, "/e/a": syscall.EIO} {
			if err := write(d.FS(), d.Dir()+name, os.O_CREATE, "text"); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	})
}
