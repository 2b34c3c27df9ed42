//go:build unix

package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"weir/protocol"
	"weir/wal/vfs"
)

func TestBootstrapIsNotReadableByOthers(t *testing.T) {
	dir := t.TempDir()
	if err := Format(vfs.OS, dir, "cluster", 1, protocol.UUID{1}, []byte("credentials")); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, bootstrapName))
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode()&0o007 != 0 {
		t.Errorf("the mode is %v", info.Mode())
	}
}
