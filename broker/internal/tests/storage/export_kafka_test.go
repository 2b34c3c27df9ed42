package storage_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/wal"
)

// An export has all records of a partition, also those that are only in tiered storage.
func TestExport(t *testing.T) {
	t.Parallel()
	dir, folder := t.TempDir(), t.TempDir()
	c, _ := testbed.StartClusterOf(t, 1, broker.ClusterConfig{Dir: dir, Set: quickStart(folder)})
	x := testbed.NewClusterClient(t, c)
	createTiered(t, x, "t", 1)
	settings := func(more ...string) *config.Static {
		source, err := config.FromSets(append(quickStart(folder), more...))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		return static
	}
	testbed.Eventually(t, "the first records are no longer in the log", func() bool {
		_ = x.Produce(1, "t", "value") // a later record begins a new segment
		q := kmsg.NewPtrListOffsetsRequest()
		q.SetVersion(8)
		q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{CurrentLeaderEpoch: -1, Timestamp: -4}}}} // the first offset on the disk of the broker
		r, err := x.Ask(1, q)
		return err == nil && r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset > 0
	})
	stopped := broker.Config{Settings: settings("log.dirs=" + filepath.Join(dir, "1"))}
	to := broker.Export{Directory: filepath.Join(t.TempDir(), "data")}
	if _, err := stopped.Export(t.Context(), to); err == nil || !strings.Contains(err.Error(), "stop the broker first") {
		t.Errorf("error %v while the broker runs", err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	_, _, err := exportOf(t, "", "log.dirs="+filepath.Join(dir, "1"))
	if err == nil || !strings.Contains(err.Error(), "tiered storage") {
		t.Errorf("error %v without the configs of tiered storage", err)
	}
	done, err := stopped.Export(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	if len(done.LeftOut) == 0 || done.Topics != 1 {
		t.Errorf("exported %+v, want a topic without the settings for tiered storage", done)
	}
	if records, next := countExported(t, filepath.Join(to.Directory, "t-0")); records == 0 || records != next {
		t.Errorf("%d records up to offset %d", records, next)
	}
	_, err = (broker.Config{Settings: settings("log.dirs=" + folder)}).Export(t.Context(), broker.Export{Directory: folder})
	if err == nil || !strings.Contains(err.Error(), "contains no broker data") {
		t.Errorf("error %v for a folder without data", err)
	}
}

// countExported returns the number of records in the segments of a partition, and the offset after
// the last one.
func countExported(t *testing.T, dir string) (records, next int64) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for batches := wal.NewBatches(f, false); ; {
			_, b, err := batches.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			records += int64(b.Count())
			next = b.NextOffset()
		}
	}
	return records, next
}
