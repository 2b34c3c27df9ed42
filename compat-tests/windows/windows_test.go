package windows

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) {
	code := m.Run()
	removeWine()
	os.Exit(code)
}

// Clients on Linux write, read, commit and use transactions, while the broker is killed at any
// moment. No acknowledged record is lost.
func TestClients(t *testing.T) {
	newWine(t).runClients(t, "TestCodecs|TestIdempotent|TestLarge|TestByTime|TestResetOfOlderConsumers|TestKill|TestKills|"+
		"TestSaramaTransactionOverKill")
}

// The data of earlier versions opens.
func TestKeptData(t *testing.T) { newWine(t).runClients(t, "TestKeptData") }

// runClients runs tests of the package for clients with a broker for Windows.
func (w *wine) runClients(t *testing.T, tests string) {
	t.Helper()
	cmd := exec.Command("go", "test", "-count=1", "-timeout=20m", "-run", "^("+tests+")$", "..")
	cmd.Env = append(os.Environ(), "WEIR_BIN="+w.buildProgram(t), "WEIR_COMPAT_WINE=1")
	if err := runCommand(cmd); err != nil {
		t.Error(err)
	}
}

// The packages that write files pass their short tests on Windows. Wine cannot open enough files
// for all tests of package wal. The simulated crash of a machine needs inodes, which Windows lacks.
// The workflow's job for Windows runs the same list.
func TestPackages(t *testing.T) {
	w := newWine(t)
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile("testdata/packages.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		path, tests, _ := strings.Cut(line, " ")
		t.Run(path, func(t *testing.T) {
			program := w.build(t, strings.ReplaceAll(path, "/", "-")+".test.exe", "test", "./"+path, "-c")
			cmd := w.command(program, strings.Fields("-test.short -test.timeout=15m "+tests)...)
			cmd.Dir = root + "/" + path
			if err := runCommand(cmd); err != nil {
				t.Error(err)
			}
		})
	}
}

// Segments are compacted, expire and are deleted with their topic, while consumers read them. The
// broker goes on, and what remains is there after a restart.
func TestSegments(t *testing.T) {
	w := newWine(t)
	t.Setenv("WEIR_BIN", w.buildProgram(t))
	b := compat.Start(t, "log.retention.check.interval.ms=500", "log.cleaner.backoff.ms=500",
		"log.segment.delete.delay.ms=500")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics("compacted", "short", "deleted"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxPartitionBytes(1000),
		kgo.ProducerBatchMaxBytes(8000))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	small := "16384"
	policy := func(name, value string) map[string]*string {
		return map[string]*string{"internal.segment.bytes": &small, name: &value}
	}
	for topic, settings := range map[string]map[string]*string{
		"compacted": policy("cleanup.policy", "compact"),
		"short":     policy("retention.bytes", "20000"),
		"deleted":   policy("retention.bytes", "-1"),
	} {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, settings, topic); err != nil {
			t.Fatal(err)
		}
	}
	const records = 3000
	failed := make(chan error, 1)
	for i := range records {
		for _, topic := range []string{"compacted", "short", "deleted"} {
			client.Produce(t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%10), Value: fmt.Appendf(nil, "%0100d", i)},
				func(_ *kgo.Record, err error) {
					if err != nil {
						select {
						case failed <- err:
						default:
						}
					}
				})
		}
	}
	if err := client.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-failed:
		t.Fatal(err)
	default:
	}
	client.PollRecords(t.Context(), 10) // and the client goes on reading
	if _, err := admin.DeleteTopics(t.Context(), "deleted"); err != nil {
		t.Error(err)
	}
	awaitStart(t, admin, "short", 1000)
	awaitFewer(t, b, "compacted", records/2)
	b.Kill(t)
	b.Restart(t)
	if end := compat.EndOffset(t, b, "compacted", 0); end != records {
		t.Errorf("after a kill, the compacted topic ends at %d", end)
	}
	awaitStart(t, admin, "short", 1000)
	if topics, err := admin.ListTopics(t.Context()); err != nil || topics.Has("deleted") {
		t.Errorf("the deleted topic is back: %v (%v)", topics.Names(), err)
	}
}

// awaitStart waits until retention has deleted the records of a topic up to an offset.
func awaitStart(t *testing.T, admin *kadm.Client, topic string, offset int64) {
	t.Helper()
	for range 600 {
		starts, err := admin.ListStartOffsets(t.Context(), topic)
		if start, ok := starts.Lookup(topic, 0); err == nil && ok && start.Offset >= offset {
			return
		}
		time.Sleep(100 * time.Millisecond) // until the next look
	}
	t.Errorf("the topic %s still has the offset %d", topic, offset)
}

// awaitFewer waits until compaction has left fewer records in a topic.
func awaitFewer(t *testing.T, b *compat.Broker, topic string, limit int) {
	t.Helper()
	left := 0
	for range 60 {
		if left = len(readAll(t, b, topic)); left < limit {
			return
		}
		time.Sleep(time.Second) // the cleaner does not report when it has finished
	}
	t.Errorf("the topic %s still has %d records", topic, left)
}
