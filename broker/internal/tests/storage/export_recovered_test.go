package storage_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// The coordinators' logs are newer than a restored partition. The export has no recoveries in its metadata, so a broker
// on it serves the records as they are, as Kafka does.
func TestExportLimitsEarlierPositions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	set := []string{"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "offsets.topic.compression.codec=1"}
	b, _, static := startRecorded(t, []string{dir}, set...)
	restart := func(dir string) { b, _, _ = startRecorded(t, []string{dir}, set...) }
	produce := func(n int) {
		for range n {
			mustSucceed(t, clientOfBroker(t, b).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
	}
	commit := func(group string, offset int64) {
		client := clientOfBroker(t, b)
		offsets := kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1, Metadata: "kept"}}}
		mustSucceed(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), group, offsets))
		testbed.Eventually(t, "the share group has its offset", func() bool {
			r, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "share-" + group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
			}}).RequestWith(t.Context(), client)
			return err == nil && r.ErrorCode == 0 && r.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	expect := func(group string, want int64) {
		t.Helper()
		client := clientOfBroker(t, b)
		got, err := kadm.NewClient(client).FetchOffsets(kadm.RequireStable(t.Context()), group)
		if mustSucceed(t, err); got["t"][0].At != want || got["t"][0].Metadata != "kept" {
			t.Errorf("group %s has %+v, want offset %d", group, got, want)
		}
		r, err := (&kmsg.DescribeShareGroupOffsetsRequest{
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "share-" + group}},
		}).RequestWith(t.Context(), client)
		if mustSucceed(t, err); r.Groups[0].Topics[0].Partitions[0].StartOffset != want {
			t.Errorf("share group %s has %+v, want offset %d", group, r.Groups, want)
		}
	}

	_, err := kadm.NewClient(clientOfBroker(t, b)).CreateTopic(t.Context(), 1, 1, nil, "t")
	mustSucceed(t, err)
	produce(3)
	mustSucceed(t, b.Close())
	later := t.TempDir()
	mustSucceed(t, os.CopyFS(later, os.DirFS(dir)))
	restart(later)
	produce(3)
	commit("behind", 2)
	commit("idle", 6)
	commit("active", 6)
	mustSucceed(t, b.Close())
	internal, _ := filepath.Glob(filepath.Join(later, "__*")) // the metadata and the coordinators' logs
	for _, path := range internal {
		to := filepath.Join(dir, filepath.Base(path))
		mustSucceed(t, os.RemoveAll(to))
		mustSucceed(t, os.Rename(path, to))
	}
	mustSucceed(t, broker.Config{Settings: static}.Recover(t.Context(), broker.RecoveryOptions{Restore: true},
		func(broker.Recovery) error { return nil }))

	if _, _, err := exportOf(t, "", "log.dirs="+dir); err == nil || !strings.Contains(err.Error(), "until the partition has a leader") {
		t.Errorf("an export returns %v while the partition's end is unknown", err)
	}
	restart(dir)
	produce(5)
	expect("idle", 3)
	commit("active", 7)
	mustSucceed(t, b.Close())
	exported, _, err := exportOf(t, "", "log.dirs="+dir)
	mustSucceed(t, err)
	restart(exported)
	for group, want := range map[string]int64{"behind": 2, "idle": 3, "active": 7} {
		expect(group, want)
	}
}
