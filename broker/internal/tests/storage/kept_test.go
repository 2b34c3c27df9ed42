package storage_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// A broker opens the data directories of earlier commits, and starts a second time with what it has
// made of them. Short tests have the rules of Windows for open files. That all data is there is
// what TestKeptData of compat-tests checks.
func TestKeptDirectories(t *testing.T) {
	for _, commit := range []string{"0961f29", "332d49b", "42c609d", "a1cfec2", "f1b4504", "0ec3bf5", "cb38d5a", "994f6ac"} {
		t.Run(commit, func(t *testing.T) {
			dir := t.TempDir()
			unpackInto(t, filepath.Join("..", "..", "..", "..", "compat-tests", "testdata", commit+".tar.gz"), dir)
			data := filepath.Join(dir, "data")
			before := endsOf(t, data)
			if len(before) < 5 {
				t.Errorf("only %d partitions: %v", len(before), before)
			}
			for partition, end := range endsOf(t, data) {
				if before[partition] != end {
					t.Errorf("%s ended at %d, and ends at %d after another start", partition, before[partition], end)
				}
			}
		})
	}
}

// endsOf starts a broker, and returns where its partitions end. It makes the log of one partition
// grow and deletes it with its topic, so that files are renamed too.
func endsOf(t *testing.T, dir string) map[string]int64 {
	b := brokertest.Start(t, brokertest.Set("log.dirs", dir), brokertest.Set("log.retention.ms", "-1"),
		brokertest.Set("log.segment.delete.delay.ms", "1"))
	defer b.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "new", Value: []byte("a")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(t.Context())
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := admin.DeleteTopics(t.Context(), "new"); err != nil {
		t.Fatal(err)
	}
	found := map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		// A broker writes to internal topics itself.
		if o.Topic != "new" && !strings.HasPrefix(o.Topic, "__") {
			found[fmt.Sprint(o.Topic, " ", o.Partition)] = o.Offset
		}
	})
	return found
}

func unpackInto(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(unzipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil && h.FileInfo().IsDir() {
			err = os.MkdirAll(filepath.Join(dir, h.Name), 0o755)
		} else if err == nil {
			var data []byte
			if data, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(filepath.Join(dir, h.Name), data, 0o644)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
