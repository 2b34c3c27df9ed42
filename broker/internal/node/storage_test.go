package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"weir/broker"
	"weir/config"
	"weir/wal/vfs"
)

// A log directory can go offline before the replica manager exists: here, while the remains of a crash are removed.
func TestDirectoryFailsDuringStartup(t *testing.T) {
	dir, disk := t.TempDir(), vfs.NewFault(vfs.OS, "")
	source, err := config.FromSets([]string{"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	run := func() error {
		b, err := broker.Start(t.Context(), broker.Config{Settings: settings, FS: disk})
		if err != nil {
			return err
		}
		return b.Close()
	}
	const remains = "orders-0.PxodzUELTzGWnliOcGggkw-merging"
	if err := errors.Join(run(), os.MkdirAll(filepath.Join(dir, remains, "wal"), 0o755)); err != nil {
		t.Fatal(err)
	}
	disk.Fail(1, syscall.EIO, func(op vfs.Op) bool {
		return op.Kind == vfs.Rename && strings.Contains(op.Path, remains)
	})
	if err := run(); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want the disk's error", err)
	}
	if err := run(); err != nil {
		t.Errorf("after the disk has recovered: %v", err)
	}
}
