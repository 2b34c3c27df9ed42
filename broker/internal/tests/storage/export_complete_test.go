package storage_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/config"
	"weir/wal/vfs"
)

// exportOf exports a stopped broker into a new directory.
func exportOf(t *testing.T, given string, settings ...string) (dir string, done *broker.Exported, err error) {
	t.Helper()
	source, err := config.FromSets(settings)
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(t.TempDir(), "export")
	done, err = broker.Config{Settings: static}.Export(t.Context(), broker.Export{Directory: dir, Metadata: given})
	return dir, done, err
}

// fillAndStop runs a broker until a new topic has a record in each of two partitions.
func fillAndStop(t *testing.T, topic, logDirs string) {
	t.Helper()
	f := startFaulty(t, vfs.OS, logDirs)
	f.mustCreate(topic, 2, nil)
	for p := range int32(2) {
		f.mustProduce(topic, p, []byte("kept"))
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// An export fails if it cannot find the records of a partition, and never takes an outdated log.
func TestExportFindsAllLogs(t *testing.T) {
	t.Parallel()
	a, b := t.TempDir(), t.TempDir()
	both := "log.dirs=" + a + "," + b
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fails := func(why, want, logDirs string) {
		t.Helper()
		dir, _, err := exportOf(t, "", logDirs)
		if _, gone := os.Stat(dir); err == nil || !strings.Contains(err.Error(), want) || gone == nil {
			t.Errorf("%s: error %v, want %q and no export", why, err, want)
		}
	}
	fillAndStop(t, "t", both)
	fails("a directory is not named", "add it to log.dirs", "log.dirs="+a)
	unmounted := t.TempDir()
	fails("a disk is not mounted", "mount its disk", "log.dirs="+a+","+unmounted)
	if entries, _ := os.ReadDir(unmounted); len(entries) > 0 {
		t.Errorf("the export has written %s into the mount point", entries[0].Name())
	}

	// A crash at the end of a move leaves the old log in the other directory.
	logs, _ := filepath.Glob(filepath.Join(a, "t-*"))
	name := filepath.Base(logs[0])
	outdated := filepath.Join(t.TempDir(), name)
	must(os.CopyFS(outdated, os.DirFS(logs[0])))
	f := startFaulty(t, vfs.OS, both)
	for p := range int32(2) {
		f.mustProduce("t", p, []byte("newer"))
	}
	must(f.stop())
	must(os.Rename(outdated, filepath.Join(b, name)))
	dir, _, err := exportOf(t, "", both)
	must(err)
	if records, _ := countExported(t, filepath.Join(dir, name[:len("t-0")])); records != 2 {
		t.Errorf("%d records of a partition with two logs, want 2", records)
	}
	must(os.RemoveAll(filepath.Join(b, name)))

	must(os.Rename(logs[0], logs[0]+"-future"))
	fails("only the copy of a move is left", "start the broker", both)
	must(os.RemoveAll(logs[0] + "-future"))
	fails("a log was removed", "missing", both)
}

// Producers that got their ids from Kafka on one export may still run when it starts on another.
func TestExportVariesProducerIDs(t *testing.T) {
	t.Parallel()
	logDirs := "log.dirs=" + t.TempDir()
	fillAndStop(t, "t", logDirs)
	next := map[int64]bool{}
	for range 3 { // two of them have the same id once in a million times
		_, done, err := exportOf(t, "", logDirs)
		if err != nil {
			t.Fatal(err)
		}
		img, err := metadata.ReadDir(vfs.OS, done.MetadataDir)
		if err != nil {
			t.Fatal(err)
		}
		next[img.NextProducerID()] = true
	}
	if len(next) == 1 {
		t.Errorf("all exports continue with the producer id %v", next)
	}
}

func TestExportChecksGivenMetadata(t *testing.T) {
	t.Parallel()
	ours, theirs := "log.dirs="+t.TempDir(), "log.dirs="+t.TempDir()
	fillAndStop(t, "orders", ours)
	fillAndStop(t, "a", theirs)
	fillAndStop(t, "b", theirs) // so that its metadata is not older
	dir, other, err := exportOf(t, "", theirs)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := exportOf(t, other.MetadataDir, ours); err == nil || !strings.Contains(err.Error(), other.ClusterID) {
		t.Errorf("error %v for the export of another cluster", err)
	}
	// A copy of the metadata alone has no cluster id, and topics may have been deleted.
	if err := os.Remove(filepath.Join(dir, "meta.properties")); err != nil {
		t.Fatal(err)
	}
	_, done, err := exportOf(t, other.MetadataDir, ours)
	if err != nil || !strings.Contains(strings.Join(done.LeftOut, "\n"), "topic orders") {
		t.Errorf("exported %+v with error %v, want the topic orders as left out", done, err)
	}
}
