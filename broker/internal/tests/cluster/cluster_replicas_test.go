package cluster_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/wal/vfs"
)

// fetchNear reads from a broker like a consumer in a rack.
func fetchNear(t testing.TB, x *testbed.ClusterClient, id int32, topic string, topicID protocol.UUID, rack string) *kmsg.FetchResponseTopicPartition {
	t.Helper()
	q := kmsg.NewPtrFetchRequest()
	q.SetVersion(16)
	q.SessionEpoch, q.MaxBytes, q.Rack = -1, 10<<20, rack
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{{
		CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 10 << 20}}}}
	r, err := x.Ask(id, q)
	if err != nil {
		t.Fatal(err)
	}
	return &r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// A consumer is sent to the replica in its rack, and that replica serves it (KIP-392).
func TestReadFromFollower(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{
		Dir:   t.TempDir(),
		Set:   []string{"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"},
		SetOf: func(id int32) []string { return []string{fmt.Sprint("broker.rack=r", id)} },
	})
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 1, 2)
	testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(1, "t", "value") == nil })
	_, id := x.Partition("t", 0)
	for rack, want := range map[string]int32{"r2": 2, "r1": -1, "r3": -1, "": -1} {
		// broker 3 has no replica
		p := fetchNear(t, x, 1, "t", id, rack)
		if p.ErrorCode != 0 || p.PreferredReadReplica != want || (len(p.RecordBatches) > 0) != (want < 0) {
			t.Errorf("rack %q: %v, go to %d, %d bytes", rack, protocol.Code(p.ErrorCode), p.PreferredReadReplica, len(p.RecordBatches))
		}
	}
	testbed.Eventually(t, "the follower serves the record", func() bool {
		p := fetchNear(t, x, 2, "t", id, "r2")
		return p.ErrorCode == 0 && p.PreferredReadReplica == -1 && p.HighWatermark == 1 && len(p.RecordBatches) > 0
	})
}

// When a log directory fails, other brokers lead its partitions. The partitions in other
// directories stay.
func TestLogDirectoryFails(t *testing.T) {
	t.Parallel()
	for _, kind := range []vfs.Kind{vfs.Sync, vfs.Read} {
		t.Run(string(kind), func(t *testing.T) { logDirectoryFails(t, kind) })
	}
}

func logDirectoryFails(t *testing.T, kind vfs.Kind) {
	dir := t.TempDir()
	broken := filepath.Join(dir, "1", "b")
	disk := vfs.NewFault(vfs.OS, "")
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{
		Config: broker.Config{FS: disk}, Dir: dir, Set: []string{"auto.leader.rebalance.enable=false", "log.flush.interval.messages=1"},
		SetOf: func(id int32) []string {
			at := filepath.Join(dir, fmt.Sprint(id))
			return []string{"log.dirs=" + at + "/a," + at + "/b"}
		},
	})
	x := testbed.NewClusterClient(t, c)
	topics := []string{"t", "u", "v", "w"}
	for _, topic := range topics {
		x.Create(t, topic, 1, 2, 3)
		testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(1, topic, "before") == nil })
	}
	lost := func(topic string) bool {
		logs, err := filepath.Glob(filepath.Join(broken, topic+"-0.*"))
		return err == nil && len(logs) > 0
	}
	if n := len(slices.DeleteFunc(slices.Clone(topics), func(s string) bool { return !lost(s) })); n != 2 {
		t.Fatalf("%d of 4 logs are in the directory", n)
	}
	disk.Fail(1, syscall.EIO, func(o vfs.Op) bool { return o.Kind == kind && testbed.IsDataFile(broken, o.Path) })
	codes := map[protocol.Code]bool{}
	for _, topic := range topics {
		if _, id := x.Partition(topic, 0); kind == vfs.Read {
			codes[protocol.Code(fetchNear(t, x, 1, topic, id, "").ErrorCode)] = true
		}
	}
	if kind == vfs.Read && !codes[protocol.KafkaStorageError] {
		t.Errorf("a failed read was answered with %v", codes)
	}
	for _, topic := range topics {
		leader := int32(1)
		testbed.Eventually(t, "a record is taken by whoever leads", func() bool {
			if err := x.Produce(leader, topic, "after"); err == nil {
				return true
			}
			p, _ := x.Partition(topic, 0)
			leader = max(p.Leader, 1)
			return false
		})
		var p kmsg.MetadataResponseTopicPartition
		what := fmt.Sprintf("%s: lost: %v", topic, lost(topic))
		// the brokers may hear of it late
		testbed.Await(t, what, func() string { return fmt.Sprintf("%+v", p) }, func() bool {
			p, _ = x.Partition(topic, 0)
			gone := !slices.Contains(p.ISR, 1)
			return gone == lost(topic) && (p.Leader != 1) == gone && slices.Contains(p.OfflineReplicas, 1) == gone
		})
	}
}
