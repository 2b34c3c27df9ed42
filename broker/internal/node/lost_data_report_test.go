package node

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"weir/broker/datadir"
	"weir/wal/vfs"
)

func TestUnreadableSetAsideDataIsUnknown(t *testing.T) {
	aside, dir := datadir.Aside{FS: vfs.OS}, t.TempDir()
	if got := measureSetAside(aside, nil, fs.ErrPermission).bytes; got != nil {
		t.Errorf("an unreadable directory has %d bytes", *got)
	}
	if err := os.WriteFile(filepath.Join(dir, "log"), []byte("abc"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := measureSetAside(aside, []string{dir}, fs.ErrPermission).bytes; got == nil || *got != 3 {
		t.Error("an unreadable directory hides the bytes of another")
	}
}
