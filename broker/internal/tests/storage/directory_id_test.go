package storage_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/broker/datadir"
	"weir/protocol"
	"weir/wal/vfs"
)

var directoryIDAdvice = regexp.MustCompile(`weir check --set-directory-id=([\w-]+)`)

// A broker that has lost meta.properties says which id its logs need, and serves them with that id.
func TestLostMetaProperties(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "meta.properties")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := startFaulty(t, vfs.OS, "log.dirs="+dir)
	f.mustCreate("t", 1, nil)
	f.mustProduce("t", 0, []byte("kept"))
	must(f.stop())
	must(os.Remove(file))

	f = startFaulty(t, vfs.OS, "log.dirs="+dir)
	must(f.stop())
	advice := directoryIDAdvice.FindStringSubmatch(strings.Join(f.log.Troubles(0), ""))
	if advice == nil {
		t.Fatalf("the log has no directory id: %q", f.log.Troubles(0))
	}
	id, err := protocol.ParseUUID(advice[1])
	must(err)
	_, err = datadir.SetDirectoryID(vfs.OS, dir, id)
	must(err)

	f = startFaulty(t, vfs.OS, "log.dirs="+dir)
	if got := f.all("t", 0, 0); got[0] != "kept" {
		t.Errorf("the partition has %v", got)
	}
}
