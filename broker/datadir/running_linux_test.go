package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/wal/vfs"
)

// A directory has all records of a process that was killed, unless the system was started again, or
// the directory was copied, restored or had an I/O error.
func TestKilledProcess(t *testing.T) {
	d := &Dirs{metadata: &dir{}, cfg: Config{FS: vfs.OS, Log: slog.New(slog.DiscardHandler)}}
	path := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	at := func(path string) []partition.DirInfo { return []partition.DirInfo{{Path: path}} }
	check := func(what, path string, want int64) {
		t.Helper()
		if got := d.StoppedEpoch(at(path)); got != want {
			t.Errorf("%s: epoch %d, want %d", what, got, want)
		}
	}
	name := filepath.Join(path, runningName)
	check("a new directory", path, -1)
	d.MarkStopped(at(path), 3)
	d.MarkRunning(at(path), 7)
	check("a killed process", path, 7)
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	moved := path + "2"
	if err := os.CopyFS(moved, os.DirFS(path)); err != nil {
		t.Fatal(err)
	}
	check("a copy", moved, 3)
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	check("a restored file", path, 3)
	d.MarkRunning(at(path), 7)
	text, err = os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for i := range text { // another boot
		if string(text[i:min(i+9, len(text))]) == `"place":"` {
			text[i+9] ^= 1
		}
	}
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	check("another boot", path, 3)
	d.MarkRunning(at(path), 7)
	check("the same process", path, 7)
	failed := append(at(path), partition.DirInfo{Path: moved, Code: protocol.KafkaStorageError})
	if err := d.CheckFailed(append(failed, at(path)...)); err != nil {
		t.Fatal(err)
	}
	check("an I/O error", path, 3)
}

// The identity of a mount changes with a remount, and is unknown if nothing would show one.
func TestMountOf(t *testing.T) {
	sysfs := t.TempDir()
	d := unix.Statx_t{Dev_major: 8, Dev_minor: 1, Mask: unix.STATX_MNT_ID, Mnt_id: 30}
	if id, err := mountOf(sysfs, &d); err == nil {
		t.Errorf("the reusable mount id gives %q", id)
	}
	last := ""
	check := func(what string, changes bool, errs ...error) {
		t.Helper()
		id, err := mountOf(sysfs, &d)
		if err = errors.Join(append(errs, err)...); err != nil || (id != last) != changes {
			t.Errorf("%s: %q after %q, error %v", what, id, last, err)
		}
		last = id
	}
	d.Mask = unix.STATX_MNT_ID_UNIQUE
	check("a unique mount id", true)
	d.Mnt_id++
	check("another mount", true)
	mounted := sysfs + "/fs/ext4/sda1"
	check("ext4", true, os.MkdirAll(mounted, 0o700), os.MkdirAll(sysfs+"/dev/block", 0o700),
		os.Symlink("../../devices/sda/sda1", sysfs+"/dev/block/8:1"))
	d.Mnt_id++
	check("another container", false)
	d.Mask = 0
	check("an older kernel", false)
	check("a remount", true, os.Rename(mounted, mounted+".old"), os.Mkdir(mounted, 0o700))
}
