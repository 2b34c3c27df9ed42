package tests_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/config"
)

// The broker copies the records of Kafka in the background. Then it no longer needs Kafka's files.
func TestCopy(t *testing.T) {
	for _, name := range []string{kafkadatatest.Kafka44Killed, kafkadatatest.Kafka010Killed} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(kafkadatatest.Unpack(t, name), "data")
			want := kafkadatatest.ReadAnswers(t, name)
			b := start(t, dir, brokertest.Set("kafka.data.copy", "false"))
			checkRecords(t, b, want, "first")
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			cfg := broker.Config{Settings: settings(t, dir)}
			err := cfg.RemoveKafkaData(agree)
			if err == nil || !strings.Contains(err.Error(), "6 partitions have records that Weir has not copied") {
				t.Fatalf("removed Kafka's files before they were copied: %v", err)
			}
			b = start(t, dir, brokertest.Set("log.cleaner.backoff.ms", "1"))
			for _, topic := range []string{"orders-2", "prices.v1", "transfers"} {
				awaitCopy(t, b, topic)
			}
			checkRecords(t, b, want, "first", "second")
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			err = cfg.RemoveKafkaData(func(f broker.KafkaFiles) bool { return len(f.Dirs) != 1 || f.Bytes == 0 })
			if _, gone := os.Stat(filepath.Join(dir, "orders-2-0")); err != nil || gone != nil {
				t.Fatalf("Kafka's files are gone without a yes: %v, %v", err, gone)
			}
			if err := cfg.RemoveKafkaData(agree); err != nil {
				t.Fatal(err)
			}
			entries, err := os.ReadDir(dir)
			if err != nil || slices.ContainsFunc(entries, func(e os.DirEntry) bool {
				return e.Name() != ".lock" && e.Name() != "__cluster_metadata-9"
			}) {
				t.Errorf("%v is left (%v)", entries, err)
			}
			b = start(t, dir)
			checkGroups(t, b, want)
			checkRecords(t, b, want, "first", "second", "third")
		})
	}
}

func settings(t *testing.T, dir string) *config.Static {
	t.Helper()
	s, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": dir}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// awaitCopy waits until the broker has copied all records of a topic.
func awaitCopy(t *testing.T, b *broker.Broker, topic string) {
	t.Helper()
	node := connect(t, b).SeedBrokers()[0]
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	for deadline := time.Now().Add(2 * time.Minute); ; <-time.After(10 * time.Millisecond) {
		configs, err := q.RequestWith(t.Context(), node)
		if err != nil {
			t.Fatal(err)
		}
		values := map[string]string{}
		for _, c := range configs.Resources[0].Configs {
			values[c.Name] = *cmp.Or(c.Value, new(""))
		}
		if values[config.BranchSource] != "" && values[config.BranchRecords] == values[config.BranchRecordsHere] {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s is not copied: %v", topic, values)
		}
	}
}

// Partitions that no client uses are copied, too.
func TestCopyUnused(t *testing.T) {
	dir := filepath.Join(kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped), "data")
	b := start(t, dir, brokertest.Set("log.cleaner.backoff.ms", "1"))
	for _, topic := range []string{"orders-2", "prices.v1", "transfers"} {
		awaitCopy(t, b, topic)
	}
}
