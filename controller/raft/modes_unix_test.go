//go:build unix

package raft

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
)

func TestMetadataIsNotReadableByOthers(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	dir := t.TempDir()
	n := start(t, testConfig(dir))
	join(t, n, 1)
	if err := n.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	checked := 0
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && (info.Name() == snapshotDataName || filepath.Base(filepath.Dir(path)) == logName) {
			checked++
			if info.Mode().Perm() != 0o640 {
				t.Errorf("%s has mode %v", path, info.Mode())
			}
		}
		return err
	})
	if err != nil || checked < 2 {
		t.Errorf("checked %d files: %v", checked, err)
	}
}
