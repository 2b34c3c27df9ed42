package tests_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/controller"
	"weir/protocol"
)

var sampleTopics = []string{"orders-2", "prices.v1", "transfers"}

func agree(broker.KafkaFiles) bool { return true }

// Records, groups and transactions do not expire because Kafka's data is old. The broker has the
// default retention, and checks it often.
func TestYearsLater(t *testing.T) {
	for _, name := range []string{kafkadatatest.Kafka44Killed, kafkadatatest.Kafka28Killed, kafkadatatest.Kafka010Killed} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, want := unpack(t, name)
			cfg, _ := configOf(t, dir, "log.cleaner.backoff.ms=1", "log.retention.check.interval.ms=5",
				"offsets.retention.check.interval.ms=5", "producer.id.expiration.check.interval.ms=5")
			cfg.Now = func() time.Time { return time.Now().AddDate(10, 0, 0) }
			b := startWith(t, cfg)
			for _, topic := range sampleTopics {
				awaitCopy(t, b, topic)
			}
			checkGroups(t, b, want)
			checkRecords(t, b, want, "first")
		})
	}
}

// Each directory gets a folder of Weir with another number. weir kafka-data remove needs all of
// them, and removes only Kafka's files from them.
func TestSeveralDirectories(t *testing.T) {
	t.Parallel()
	first, want := unpack(t, kafkadatatest.Kafka44Killed)
	second := t.TempDir()
	copyOwner(t, first, second)
	for _, folder := range []string{"orders-2-1", "transfers-0", "__consumer_offsets-9"} {
		must(t, os.Rename(filepath.Join(first, folder), filepath.Join(second, folder)))
	}
	before := checksums(t, second)
	b := start(t, first+","+second, brokertest.Set("log.cleaner.backoff.ms", "1"))
	checkGroups(t, b, want)
	checkRecords(t, b, want, "first")
	for _, topic := range sampleTopics {
		awaitCopy(t, b, topic)
	}
	must(t, b.Close())
	_, err := os.Stat(filepath.Join(second, "__cluster_metadata-10", "weir"))
	must(t, err)
	hasParts(t, fmt.Sprint(broker.Config{Settings: settings(t, first)}.RemoveKafkaData(agree)), second, "list all of its directories")
	if !maps.Equal(before, checksums(t, second)) {
		t.Error("the files of Kafka have changed")
	}
	foreign := []string{filepath.Join(first, "notes.txt"), filepath.Join(second, "lost+found", "file")}
	for _, path := range foreign {
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, nil, 0o644))
	}
	must(t, broker.Config{Settings: settings(t, first+","+second)}.RemoveKafkaData(agree))
	for _, path := range foreign {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("a file that is not Kafka's was removed: %v", err)
		}
	}
	b = start(t, second+","+first, brokertest.Set("metadata.log.dir", first))
	checkGroups(t, b, want)
	checkRecords(t, b, want, "first", "second")
}

// A partition whose records have all expired keeps its next offset when Kafka's files are removed.
// Otherwise, groups would skip its next records.
func TestAdoptKeepsOffsetOfEmptyPartition(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	edit(t, filepath.Join(dir, "log-start-offset-checkpoint"), "\n1\n", "\n2\norders-2 0 420\n")
	b := start(t, dir, brokertest.Set("log.cleaner.backoff.ms", "1"))
	for _, topic := range sampleTopics {
		awaitCopy(t, b, topic)
	}
	must(t, b.Close())
	must(t, broker.Config{Settings: settings(t, dir)}.RemoveKafkaData(agree))
	if first, end := rangeOf(t, start(t, dir), "orders-2", 0); first != 420 || end != 420 {
		t.Errorf("the offsets are %d to %d, want 420 to 420", first, end)
	}
}

// The folder of a deleted topic is not served as a new topic with the same name.
func TestFolderOfDeletedTopic(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	giveOtherID(t, filepath.Join(dir, "orders-2-1"))
	cfg, log := configOf(t, dir)
	if _, end := rangeOf(t, startWith(t, cfg), "orders-2", 1); end != 0 {
		t.Errorf("the partition ends at %d", end)
	}
	hasParts(t, log.String(), `start empty"`, "orders-2-1")
}

func giveOtherID(t *testing.T, folder string) {
	t.Helper()
	text := "version: 0\ntopic_id: " + protocol.UUID{7, 7}.String()
	must(t, os.WriteFile(filepath.Join(folder, "partition.metadata"), []byte(text), 0o644))
}

// Without ZooKeeper's data, the leader epochs still rise. Clients would ignore the leader.
func TestEpochsWithoutZooKeeper(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka28Stopped)
	must(t, os.WriteFile(filepath.Join(dir, "orders-2-0", "leader-epoch-checkpoint"), []byte("0\n2\n0 0\n7 420\n"), 0o644))
	topics, err := kadm.NewClient(connect(t, start(t, dir))).ListTopics(t.Context(), "orders-2")
	must(t, err)
	if epoch := topics["orders-2"].Partitions[0].LeaderEpoch; epoch <= 7 {
		t.Errorf("the leader has the epoch %d, and Kafka had 7", epoch)
	}
}

// The log says which records lie only in Kafka's tiered storage.
func TestRemoteRecords(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	editMetadata(t, dir, func(records []controller.Record) []controller.Record {
		return append(records, &controller.ConfigRecord{
			ResourceType: controller.TopicConfig, ResourceName: "orders-2", Name: "remote.storage.enable", Value: new("true"),
		})
	})
	must(t, os.Remove(filepath.Join(dir, "orders-2-0", "00000000000000000000.log")))
	cfg, log := configOf(t, dir)
	first, _ := rangeOf(t, startWith(t, cfg), "orders-2", 0)
	hasParts(t, log.String(), "only in its tiered storage", fmt.Sprintf(`offsets="0 to %d in partition 0"`, first-1))
}

// Weir does not start on directories whose records it would hide, and changes nothing in them.
func TestBadDirectories(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	before := checksums(t, dir)
	hasParts(t, tryStart(t, "log.dirs="+dir, "node.id=2"), "belongs to broker 1", "node.id")
	hasParts(t, tryStart(t, "log.dirs="+dir, "cluster.id="+protocol.UUID{7, 7}.String()), "belongs to cluster")
	own := t.TempDir()
	must(t, start(t, own, idOfCompose).Close())
	hasParts(t, tryStart(t, "log.dirs="+own+","+dir), "contains unrelated Weir data", "--kafka-data=keep")
	must(t, os.CopyFS(filepath.Join(own, "orders-2-0"), os.DirFS(filepath.Join(dir, "orders-2-0"))))
	hasParts(t, tryStart(t, "log.dirs="+own), "the Apache Kafka partition orders-2-0")
	if !maps.Equal(before, checksums(t, dir)) {
		t.Error("the files of Kafka have changed")
	}
}
