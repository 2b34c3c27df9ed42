package storage_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/wal/vfs"
)

// Metadata from an older backup lacks a topic, whose log is set aside and can be brought back. The
// log of a topic that the metadata has deleted is removed.
func TestOlderMetadataKeepsLogs(t *testing.T) {
	t.Parallel()
	dir, backup, newest, deleted := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	metadata := filepath.Join(dir, "__cluster_metadata")
	run := func(work func(*faulty)) {
		f := startFaulty(t, vfs.OS, "log.dirs="+dir)
		work(f)
		if err := f.stop(); err != nil {
			t.Fatal(err)
		}
	}
	restore := func(to, from string) {
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
			t.Fatal(err)
		}
	}
	run(func(f *faulty) {
		f.mustCreate("deleted", 1, nil)
		f.mustProduce("deleted", 0, []byte("gone"))
	})
	deletedLog := testbed.LogsNamed(t, dir, "deleted-0.*")[0]
	restore(deleted, deletedLog)
	run(func(f *faulty) {
		q := kmsg.NewPtrDeleteTopicsRequest()
		q.TopicNames, q.TimeoutMillis = []string{"deleted"}, 30_000
		ask[*kmsg.DeleteTopicsResponse](f, q, 4)
	})
	restore(backup, metadata)
	run(func(f *faulty) {
		f.mustCreate("late", 1, nil)
		f.mustProduce("late", 0, []byte("kept"))
	})
	lateLog := testbed.LogsNamed(t, dir, "late-0.*")[0]
	restore(newest, metadata)
	restore(metadata, backup)
	restore(deletedLog, deleted) // as if the broker had been down during the deletion
	run(func(f *faulty) {
		var page strings.Builder
		if err := f.b.WriteMetrics(t.Context(), &page); err != nil {
			t.Fatal(err)
		}
		_, rest, found := strings.Cut(page.String(), "\nweir_log_dir_stray_bytes{")
		if line, _, _ := strings.Cut(rest, "\n"); !found || strings.HasSuffix(line, " 0") {
			t.Errorf("the metric of stray logs is %q", line)
		}
	})
	strays := testbed.LogsNamed(t, dir, "*-stray")
	if len(strays) != 1 || !strings.HasPrefix(strays[0], lateLog) || testbed.LogsNamed(t, dir, "deleted-0.*") != nil {
		t.Fatalf("the directory has %q", testbed.LogsNamed(t, dir, "*"))
	}
	restore(metadata, newest)
	if err := os.Rename(strays[0], lateLog); err != nil {
		t.Fatal(err)
	}
	run(func(f *faulty) {
		testbed.Eventually(t, "the record is back", func() bool { return f.all("late", 0, 0)[0] == "kept" })
	})
}

// A voter whose metadata log is corrupt gets the metadata from the others, and is a voter again.
func TestCorruptMetadataInCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("controller/raft has the short tests of this")
	}
	t.Parallel()
	dir := t.TempDir()
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir})
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	for i, name := range []string{"1", "2", "3"} {
		id, metadata := int32(i+1), filepath.Join(dir, name, "__cluster_metadata")
		if err := c.Stop(id); err != nil {
			t.Fatal(err)
		}
		segment := testbed.LogsNamed(t, filepath.Join(metadata, "log"), "0*")[0]
		if err := errors.Join(os.Truncate(segment, 100), c.Restart(ctx, id), c.Wait(ctx)); err != nil {
			t.Fatal(err)
		}
		if len(testbed.LogsNamed(t, filepath.Join(metadata, "stray"), "*")) != 1 {
			t.Errorf("broker %d has not quarantined its metadata", id)
		}
	}
}
