package tests_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/broker/internal/remote/kafkadata/segments"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// Kafka marks a stop as clean even if it could not write the recovery checkpoint.
func TestStaleCheckpoint(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	edit(t, filepath.Join(dir, "recovery-point-offset-checkpoint"), "orders-2 0 420", "orders-2 0 100")
	if _, end := rangeOf(t, start(t, dir), "orders-2", 0); end != 420 {
		t.Errorf("the partition ends at %d, want 420", end)
	}
}

// A disk that is not mounted prevents the first start. If it was left out, it is noticed later.
func TestMissingDirectory(t *testing.T) {
	t.Parallel()
	for _, choice := range []string{"again", "keep"} {
		first, want := unpack(t, kafkadatatest.Kafka44Stopped)
		second := t.TempDir()
		copyOwner(t, first, second)
		for _, name := range []string{"orders-2-1", "__consumer_offsets-9"} {
			must(t, os.Rename(filepath.Join(first, name), filepath.Join(second, name)))
		}
		hasParts(t, tryStart(t, "log.dirs="+first+","+t.TempDir()), "no meta.properties", "mount its disk")
		hasParts(t, copyAll(t, first), "partitions=orders-2-1", "partitions=__consumer_offsets-9")
		both := first + "," + second
		hasParts(t, tryStart(t, "log.dirs="+both), second+" was missing", "--kafka-data=again")
		b := start(t, both, brokertest.Set("kafka.data", choice))
		if choice == "again" {
			checkGroups(t, b, want)
			checkRecords(t, b, want, "first")
			continue
		}
		must(t, b.Close())
		before := checksums(t, second)
		hasParts(t, fmt.Sprint(removeFiles(t, both, nil).Kept), second+": Weir took over without")
		if !maps.Equal(before, checksums(t, second)) {
			t.Error("files were removed from a directory that was never served")
		}
		// The choice outlasts the manifest, and a leftover again must not remove the only copy.
		if _, end := rangeOf(t, start(t, both, brokertest.Set("kafka.data", "again")), "orders-2", 0); end != 420 {
			t.Errorf("the partition ends at %d", end)
		}
	}
}

// Weir does not start empty beside partitions, as an interrupted export leaves them.
func TestPartitionsWithoutOwner(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	must(t, os.Remove(filepath.Join(dir, "meta.properties")))
	hasParts(t, tryStart(t, "log.dirs="+dir), "no meta.properties", "export")
}

// Without Kafka's configuration, the default retention deletes nothing unannounced.
func TestUnknownRetention(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	dropConfig(t, dir, "retention.ms")
	cfg, _ := configOf(t, dir)
	cfg.Now = func() time.Time { return time.Now().AddDate(10, 0, 0) }
	_, err := broker.Start(t.Context(), cfg)
	hasParts(t, fmt.Sprint(err), "would delete records of orders-2, transfers", "server.properties")
	given, _ := configOf(t, dir, "log.retention.hours=-1")
	given.Now = cfg.Now
	startWith(t, given)
}

// again is reported if it has no effect, with the way to begin again. It removes Weir's data only
// if Kafka's can be read.
func TestAgainWithoutEffect(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	own := filepath.Join(dir, "__cluster_metadata-9")
	noWarning(t, copyAll(t, dir))
	hasParts(t, copyAll(t, dir, "kafka.data=again"), "again is ignored: Apache Kafka has not run", own+" here")
	edit(t, filepath.Join(dir, "replication-offset-checkpoint"), "orders-2 0 420", "orders-2 0 0")
	hasParts(t, copyAll(t, dir, "kafka.data=again"), "again is ignored: Apache Kafka has no new records", "ACLs")
	runKafka(t, dir)
	must(t, os.RemoveAll(filepath.Join(dir, "__cluster_metadata-0")))
	hasParts(t, tryStart(t, "log.dirs="+dir, "kafka.data=again"), "__cluster_metadata-0 is missing")
	_, err := os.Stat(filepath.Join(own, "weir", "kafka-data"))
	must(t, err)
}

// The state of groups is taken over whatever batches Kafka had it in.
func TestLargeGroupState(t *testing.T) {
	t.Parallel()
	dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
	dropConfig(t, dir, "message.max.bytes")
	const partition = "__consumer_offsets-9"
	path, data := lastSegment(t, dir, partition)
	files, err := segments.Open(vfs.OS, filepath.Dir(path), segments.Options{Flushed: -1})
	must(t, err)
	next := files.End()
	random := rand.New(rand.NewSource(int64(testseed.Get(t))))
	noise := func(n int) []byte {
		b := make([]byte, n)
		random.Read(b)
		return b
	}
	// The last record exceeds message.max.bytes unless it is compressed.
	for i, assignment := range [][]byte{noise(200_000), noise(900_000), bytes.Repeat([]byte("a"), 1_100_000)} {
		key := kmsg.GroupMetadataKey{Version: 2, Group: fmt.Sprint("large", i)}
		value := kmsg.GroupMetadataValue{
			Version: 3, Protocol: new("p"), Members: []kmsg.GroupMetadataValueMember{{Assignment: assignment}},
		}
		b := record.Builder{BaseOffset: next + int64(i), Codec: record.Zstd}
		b.Add(1, key.AppendTo(nil), value.AppendTo(nil))
		data = b.AppendTo(data)
	}
	writeFile(t, path, data)
	hasParts(t, tryStart(t, "log.dirs="+dir, "message.max.bytes=100000"), partition, "raise message.max.bytes")
	checkGroups(t, start(t, dir), want)
}

// writeTopic writes a partition of a broker with ZooKeeper.
func writeTopic(t *testing.T, dir, partition string, keys ...string) {
	t.Helper()
	var data []byte
	for i, key := range keys {
		b := record.Builder{BaseOffset: int64(i)}
		b.Add(1, []byte(key), []byte("value"))
		data = b.AppendTo(data)
	}
	writeFile(t, filepath.Join(dir, partition, "00000000000000000000.log"), data)
	writeFile(t, filepath.Join(dir, "meta.properties"), []byte("version=0\nbroker.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n"))
}

// Without ZooKeeper's configs, a topic is compacted only if its keys prove that it must be.
func TestCompactionNeedsProof(t *testing.T) {
	t.Parallel()
	const schema = `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`
	compacted := map[string][]string{
		"_schemas":      {`{"keytype":"NOOP","magic":0}`, schema},
		"registry":      {schema},
		"a-configs":     {"session-key", "connector-x", "task-x-0", "commit-x", "target-state-x", "tasks-fencing-x"},
		"a-status":      {"status-connector-x", "status-task-x-0", "status-topic-t:connector-x"},
		"a-offsets":     nil,
		"other_offsets": {`["x",{"file":"f"}]`, `{"schema":null,"payload":["x",{"file":"f"}]}`, `["y",null]`},
	}
	others := map[string][]string{
		"audit": {"key", "key"}, "device-connect-status": {"device"}, "connect-offsets": nil,
		"schemas": {schema, "key"}, "history": {schema}, "task-config": {"task-1", "task-1"},
	}
	dir := t.TempDir()
	for _, topics := range []map[string][]string{compacted, others} {
		for topic, keys := range topics {
			writeTopic(t, dir, topic+"-0", keys...)
		}
	}
	writeFile(t, filepath.Join(dir, "cleaner-offset-checkpoint"), []byte("0\n2\naudit 0 1\nregistry 0 1\n"))
	writeFile(t, filepath.Join(dir, "notes-2026"), nil)
	must(t, os.Mkdir(filepath.Join(dir, "export-1"), 0o755))
	must(t, os.Mkdir(filepath.Join(dir, "__cluster_metadata-9"), 0o755)) // as kafka.data=again leaves it
	cfg, log := configOf(t, dir, "log.cleanup.policy=compact", "log.retention.bytes=1")
	admin := kadm.NewClient(connect(t, startWith(t, cfg)))
	topics, err := admin.ListTopics(t.Context())
	must(t, err)
	if len(topics) != len(compacted)+len(others) {
		t.Errorf("the topics are %q", topics.Names())
	}
	described, err := admin.DescribeTopicConfigs(t.Context(), topics.Names()...)
	must(t, err)
	for _, topic := range described {
		want := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
		if _, ok := compacted[topic.Name]; ok {
			want = map[string]string{"cleanup.policy": "compact"}
		}
		for _, c := range topic.Configs {
			if value, ok := want[c.Key]; ok && value != c.MaybeValue() {
				t.Errorf("%s has %s=%s, want %s", topic.Name, c.Key, c.MaybeValue(), value)
			}
		}
	}
	hasParts(t, log.String(), `Kafka Connect" topics=`+strings.Join(slices.Sorted(maps.Keys(compacted)), ","),
		`cleanup.policy=compact" topics=audit`)
}

// One broker of a cluster with ZooKeeper does not start as a cluster of its own.
func TestPartOfZooKeeperCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeTopic(t, dir, "__consumer_offsets-0")
	writeTopic(t, dir, "t-0", "key")
	hasParts(t, tryStart(t, "log.dirs="+dir, "offsets.topic.replication.factor=3"), "replication.factor is 3")
	writeTopic(t, dir, "t-3", "key")
	hasParts(t, tryStart(t, "log.dirs="+dir), "t has 2 of at least 4 partitions", "kafka.data.lost=")
	if _, end := rangeOf(t, start(t, dir, brokertest.Set("kafka.data.lost", "2")), "t", 3); end != 1 {
		t.Errorf("the partition ends at %d", end)
	}
}

// A first start that would open the topics which ZooKeeper's ACLs protect needs a confirmation.
func TestDroppedACLsNeedConfirmation(t *testing.T) {
	t.Parallel()
	const authorizer, allowEveryone = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found="
	for _, remedy := range []string{allowEveryone + "false", "kafka.data.drop.acls=true"} {
		dir := t.TempDir()
		writeTopic(t, dir, "salaries-0", "key")
		for range 2 { // a failed start is no first start
			hasParts(t, tryStart(t, "log.dirs="+dir, authorizer, allowEveryone+"TRUE"), "ACLs", remedy)
		}
		sets := []string{authorizer, remedy}
		if remedy != allowEveryone+"false" {
			sets = append(sets, allowEveryone+"true")
		}
		cfg, log := configOf(t, dir, sets...)
		must(t, startWith(t, cfg).Close())
		hasParts(t, log.String(), "ACLs are stored in ZooKeeper")

		cfg, _ = configOf(t, dir, authorizer, allowEveryone+"true")
		if _, end := rangeOf(t, startWith(t, cfg), "salaries", 0); end != 1 {
			t.Errorf("after %s, the partition ends at %d, want 1", remedy, end)
		}
	}

	// Without an authorizer, Kafka enforced no ACLs.
	dir := t.TempDir()
	writeTopic(t, dir, "salaries-0", "key")
	cfg, _ := configOf(t, dir, allowEveryone+"true")
	startWith(t, cfg)
}

// The topics that will be compacted are logged even if a later start completes the first one.
func TestCompactionIsLoggedBeforeInterruption(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka28Stopped)
	writeTopic(t, dir, "_schemas-0", `{"keytype":"NOOP","magic":0}`)
	cfg, log := configOf(t, dir, "message.max.bytes=10")
	_, err := broker.Start(t.Context(), cfg)
	hasParts(t, fmt.Sprint(err), "cannot take over")
	hasParts(t, log.String(), "topics=_schemas")
}

// The topics of another source would replace Kafka's.
func TestSecondSourceIsRejected(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	for _, set := range []string{"fixtures=" + t.TempDir(), "branch=127.0.0.1:1", "remote.restore.cluster=7j125sPvQna8AXMseJjmdQ"} {
		cfg, _ := configOf(t, dir, set)
		b, err := broker.Start(t.Context(), cfg)
		if err == nil {
			t.Fatalf("the broker starts with %s; closing it: %v", set, b.Close())
		}
		hasParts(t, err.Error(), set, "contains Apache Kafka data")
	}
	if _, end := rangeOf(t, start(t, dir), "orders-2", 0); end != 420 {
		t.Errorf("the partition ends at %d, want 420", end)
	}
}
