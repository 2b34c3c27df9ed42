package kafkadata_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker"
	"weir/broker/kafkadata/kafkadatatest"
	"weir/config"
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
	t.Cleanup(func() { b.Close() })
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
