package tests_test

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry/direntrytest"
	"weir/wal/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unpack returns the data directory of a sample, and what Kafka has answered about it.
func unpack(t *testing.T, name string) (string, *kafkadatatest.Answers) {
	t.Helper()
	return filepath.Join(kafkadatatest.Unpack(t, name), "data"), kafkadatatest.ReadAnswers(t, name)
}

// edit replaces a text in a file.
func edit(t *testing.T, path, was, is string) {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	if !strings.Contains(string(text), was) {
		t.Fatalf("no %q in %s: %q", was, path, text)
	}
	must(t, os.WriteFile(path, []byte(strings.Replace(string(text), was, is, 1)), 0o644))
}

// copyOwner gives a directory the meta.properties of another.
func copyOwner(t *testing.T, from, to string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(from, "meta.properties"))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(to, "meta.properties"), text, 0o644))
}

func hasParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in %q", part, text)
		}
	}
}

// logText is the log of a broker.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// configOf returns the configuration of a broker on Kafka's data, and its log.
func configOf(t *testing.T, dir string, set ...string) (broker.Config, *logText) {
	t.Helper()
	source, err := config.FromSets(append([]string{
		"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0", "http.listeners=", "log.cleaner.enable=false",
	}, set...))
	must(t, err)
	static, _, err := config.Resolve(source)
	must(t, err)
	log := &logText{}
	return broker.Config{Settings: static, Logger: slog.New(slog.NewTextHandler(log, nil))}, log
}

// startWith runs a broker until the test ends.
func startWith(t *testing.T, cfg broker.Config) *broker.Broker {
	t.Helper()
	b, err := broker.Start(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() {
		b.Close()
		for _, dir := range cfg.Settings.LogDirs() {
			direntrytest.Check(t, filepath.Join(dir, "__cluster_metadata-9"))
		}
	})
	return b
}

// rangeOf returns the first offset of a partition, and the offset after the last.
func rangeOf(t *testing.T, b *broker.Broker, topic string, partition int32) (start, end int64) {
	t.Helper()
	admin := kadm.NewClient(connect(t, b))
	starts, err := admin.ListStartOffsets(t.Context(), topic)
	must(t, err)
	ends, err := admin.ListEndOffsets(t.Context(), topic)
	must(t, err)
	must(t, ends.Error())
	return starts[topic][partition].Offset, ends[topic][partition].Offset
}

// editMetadata changes Kafka's metadata in a directory.
func editMetadata(t *testing.T, dir string, change func([]controller.Record) []controller.Record) {
	t.Helper()
	dir = filepath.Join(dir, metadata.DirName)
	image, err := metadata.ReadDir(vfs.OS, dir)
	must(t, err)
	var file bytes.Buffer
	must(t, metadata.WriteCheckpoint(&file, slices.Values(change(slices.Collect(image.Records()))), 1))
	must(t, os.WriteFile(filepath.Join(dir, metadata.CheckpointName(image.Offset, image.Epoch)), file.Bytes(), 0o644))
}

// editManifest changes the JSON of the manifest, to make one of an earlier version.
func editManifest(t *testing.T, dir string, change *strings.Replacer) {
	t.Helper()
	path := filepath.Join(dir, "__cluster_metadata-9", "weir", "kafka-data")
	data, err := os.ReadFile(path)
	must(t, err)
	_, text, _ := strings.Cut(string(data), "\n")
	text = change.Replace(strings.Replace(text, `"measured":true,`, "", 1))
	sum := crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli))
	must(t, os.WriteFile(path, fmt.Appendf(nil, "weir on kafka's data, version 1, CRC-32C %08x\n%s", sum, text), 0o644))
}

// writeFile writes a file and creates its directory.
func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, data, 0o644))
}

// lastSegment returns the path and the content of the last segment of a partition.
func lastSegment(t *testing.T, dir, partition string) (path string, data []byte) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, partition, "*.log"))
	must(t, err)
	data, err = os.ReadFile(logs[len(logs)-1])
	must(t, err)
	return logs[len(logs)-1], data
}

// noWarning fails if the log has a warning, other than that of the first election.
func noWarning(t *testing.T, log string) {
	t.Helper()
	for line := range strings.Lines(log) {
		if strings.Contains(line, "level=WARN") && !strings.Contains(line, "metadata quorum") {
			t.Errorf("a warning, although nothing is lost: %s", line)
		}
	}
}

// dropConfig removes a config from all topics and brokers in Kafka's metadata.
func dropConfig(t *testing.T, dir, suffix string) {
	t.Helper()
	editMetadata(t, dir, func(records []controller.Record) []controller.Record {
		return slices.DeleteFunc(records, func(r controller.Record) bool {
			c, ok := r.(*controller.ConfigRecord)
			return ok && strings.HasSuffix(c.Name, suffix)
		})
	})
}
