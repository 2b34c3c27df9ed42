package tests_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/config"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// tryStart returns the error with which a broker does not start.
func tryStart(t *testing.T, set ...string) string {
	t.Helper()
	source, err := config.FromSets(append(set, "listeners=PLAINTEXT://127.0.0.1:0", "http.listeners="))
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	b, err := broker.Start(ctx, broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		b.Close()
		t.Fatalf("the broker starts with %q", set)
	}
	return err.Error()
}

// runKafka changes a data directory as Kafka does that gets three records for orders-2-0.
func runKafka(t *testing.T, dir string) {
	t.Helper()
	var b record.Builder
	b.BaseOffset, b.LeaderEpoch, b.BaseSequence = 420, 5, -1
	for range 3 {
		b.Add(time.Now().UnixMilli(), []byte("key"), []byte("of Kafka"))
	}
	logs, err := filepath.Glob(filepath.Join(dir, "orders-2-0", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	edit := func(name string, change func(text string) string) {
		t.Helper()
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, []byte(change(string(text))), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	edit(logs[len(logs)-1], func(text string) string { return text + string(b.Bytes()) })
	edit(filepath.Join(dir, "recovery-point-offset-checkpoint"), func(text string) string {
		return strings.Replace(text, "orders-2 0 420\n", "orders-2 0 423\n", 1)
	})
}

// idOfCompose is a cluster id as many compose files have it. Kafka writes it with another last
// character, which stands for the same id.
var idOfCompose = brokertest.Set("cluster.id", "MkU3OEVBNTcwNTJENDM2Qk")

// If Kafka has run after Weir and has new records, the user chooses whose records count.
func TestKafkaAgain(t *testing.T) {
	for _, choice := range []string{"again", "keep"} {
		t.Run(choice, func(t *testing.T) {
			dir := filepath.Join(kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped), "data")
			want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44Stopped)
			b := start(t, dir)
			checkRecords(t, b, want, "first")
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			runKafka(t, dir)
			text := tryStart(t, "log.dirs="+dir)
			for _, part := range []string{
				"3 new records in 1 partition", "Weir has received 7 records in 6 partitions", "--kafka-data=again",
				"--kafka-data=keep",
			} {
				if !strings.Contains(text, part) {
					t.Errorf("no %q in %q", part, text)
				}
			}
			if choice == "again" {
				for n := range int64(3) {
					want.Records = append(want.Records, kafkadatatest.Record{
						Topic: "orders-2", Offset: 420 + n, Key: new("key"), Value: new("of Kafka"), Committed: true,
					})
				}
				want.Partitions[0].End += 3
			}
			b = start(t, dir, brokertest.Set("kafka.data", choice), idOfCompose)
			if choice == "again" {
				checkRecords(t, b, want, "first")
			} else {
				checkRecords(t, b, want, "first", "second")
			}
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			// The choice counts only once. Otherwise each start would remove Weir's records.
			b = start(t, dir, brokertest.Set("kafka.data", choice), idOfCompose)
			if choice == "again" {
				checkRecords(t, b, want, "first", "second")
			}
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// While Kafka runs on a directory, Weir does not start, and changes nothing.
func TestKafkaRuns(t *testing.T) {
	dir := filepath.Join(kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped), "data")
	lock, err := vfs.OS.Lock(filepath.Join(dir, ".lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	before := checksums(t, dir)
	if text := tryStart(t, "log.dirs="+dir); !strings.Contains(text, "stop it first") {
		t.Errorf("the error does not say what to do: %s", text)
	}
	if _, err := os.Stat(filepath.Join(dir, "__cluster_metadata-9")); err == nil || len(before) != len(checksums(t, dir)) {
		t.Error("the directory has changed")
	}
}

// After keep, consumers get no records that Kafka has written at the offsets of earlier ones.
func TestKafkaReplacesRecords(t *testing.T) {
	for name, test := range map[string]struct {
		change func(t *testing.T, folder string)
		text   string
		from   int64 // the first record that Kafka has replaced
	}{
		"new topic with the same name": {giveOtherID, "the new topics orders-2", 0},
		"another leader": {func(t *testing.T, folder string) {
			must(t, os.WriteFile(filepath.Join(folder, "leader-epoch-checkpoint"), []byte("0\n2\n0 0\n5 420\n"), 0o644))
		}, "has lost the last records of orders-2-0", 420},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
			runKafka(t, dir)
			inPlace := brokertest.Set("kafka.data.copy", "false")
			must(t, start(t, dir, inPlace).Close())
			test.change(t, filepath.Join(dir, "orders-2-0"))
			edit(t, filepath.Join(dir, "replication-offset-checkpoint"), "orders-2 0 420", "orders-2 0 0")
			hasParts(t, tryStart(t, "log.dirs="+dir), test.text)
			want.Records = slices.DeleteFunc(want.Records, func(r kafkadatatest.Record) bool {
				return r.Topic == "orders-2" && r.Partition == 0 && r.Offset >= test.from
			})
			if test.from == 0 {
				want.Partitions[0].Start = 423
			}
			checkRecords(t, start(t, dir, inPlace, brokertest.Set("kafka.data", "keep")), want, "first")
		})
	}
}

// Records in a partition that Kafka has added need a choice, too.
func TestKafkaAddsPartition(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	must(t, start(t, dir).Close())
	must(t, os.CopyFS(filepath.Join(dir, "orders-2-3"), os.DirFS(filepath.Join(dir, "orders-2-0"))))
	edit(t, filepath.Join(dir, "replication-offset-checkpoint"), "orders-2 0 420", "orders-2 0 0")
	hasParts(t, tryStart(t, "log.dirs="+dir), "420 new records in 1 partition")
}

// weir export and weir kafka-data remove get the settings of the broker. They never remove its data.
func TestCommandsKeepOwnData(t *testing.T) {
	t.Parallel()
	dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
	b := start(t, dir)
	checkRecords(t, b, want, "first")
	must(t, b.Close())
	runKafka(t, dir)
	cfg, _ := configOf(t, dir, "kafka.data=again")
	_, err := cfg.Export(t.Context(), broker.Export{Directory: t.TempDir()})
	hasParts(t, fmt.Sprint(err), "--kafka-data=keep")
	hasParts(t, fmt.Sprint(cfg.RemoveKafkaData(agree)), "--kafka-data=keep")
	checkRecords(t, start(t, dir, brokertest.Set("kafka.data", "keep")), want, "first", "second")
}
