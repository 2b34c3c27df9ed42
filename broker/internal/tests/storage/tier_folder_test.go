package storage_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// quickStart returns the settings of Kafka's quick start for tiered storage.
func quickStart(folder string) []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path=/PATH/TO/kafka-storage-4.4.0-test.jar",
		"remote.log.storage.manager.impl.prefix=rsm.config.",
		"remote.log.metadata.manager.impl.prefix=rlmm.config.",
		"rsm.config.dir=" + folder,
		"rlmm.config.remote.log.metadata.topic.replication.factor=1",
		"log.retention.check.interval.ms=100",
		"remote.log.manager.task.interval.ms=100",
	}
}

func TestTieredStorageInFolder(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	c, _ := testbed.StartCluster(t, 1, quickStart(folder)...)
	x := testbed.NewClusterClient(t, c)
	createTiered(t, x, "t", 1)
	count := func() (n int) {
		err := fs.WalkDir(os.DirFS(filepath.Join(folder, "weir")), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !strings.HasPrefix(d.Name(), "cluster-") && !strings.HasPrefix(d.Name(), "topic-") {
				n++
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		return n
	}
	testbed.Eventually(t, "records are in the folder", func() bool {
		_ = x.Produce(1, "t", "value") // a later record begins a new segment
		return count() > 3
	})
	testbed.Eventually(t, "the first records are no longer in the log", func() bool {
		q := kmsg.NewPtrListOffsetsRequest()
		q.SetVersion(8)
		q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{CurrentLeaderEpoch: -1, Timestamp: -4}}}} // the first offset on the disk of the broker
		r, err := x.Ask(1, q)
		return err == nil && r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset > 0
	})
	if refused := readOrFail(t, x, "t"); len(refused) > 0 {
		t.Errorf("the records %v are missing", refused)
	}
}

// The log says so if brokers do not share the folder, also if they start at the same time.
func TestFolderOfEachBroker(t *testing.T) {
	t.Parallel()
	shared := t.TempDir()
	for _, isShared := range []bool{true, false} {
		_, log := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), SetOf: func(id int32) []string {
			if isShared {
				return quickStart(shared)
			}
			return quickStart(filepath.Join(shared, fmt.Sprint("broker-", id)))
		}})
		said := strings.Count(strings.Join(log.Troubles(0), ""), "does not share the tiered storage directory")
		if isShared && said > 0 || !isShared && said < 3 { // one line for each pair at least
			t.Errorf("shared: %v, but the log says %d times that it is not", isShared, said)
		}
	}
}
