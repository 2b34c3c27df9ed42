package export

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

var topic = &controller.Topic{Name: "orders-2", ID: protocol.UUID{1}}

// batch returns a batch of n records from an offset on.
func batch(offset int64, n int) record.Batch {
	b := record.Builder{BaseOffset: offset}
	for range n {
		b.Add(1, nil, []byte("value"))
	}
	return b.Bytes()
}

// segmentsOf returns the config of a topic with this segment.bytes.
func segmentsOf(bytes int) *config.Topic {
	return new(config.Layers).TopicConfig().With(map[string]string{"segment.bytes": strconv.Itoa(bytes)})
}

func create(t *testing.T) (*Directory, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "data")
	d, err := Create(vfs.OS, path)
	if err != nil {
		t.Fatal(err)
	}
	return d, path
}

// names returns the files below a directory, as the shell prints them.
func names(t *testing.T, dir string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range found {
		found[i] = filepath.Base(found[i])
	}
	return strings.Join(found, " ")
}

func TestDirectory(t *testing.T) {
	d, path := create(t)
	one, two := batch(20, 10), batch(40, 2)
	p, err := d.Partition(topic, 0, segmentsOf(len(one)+len(two)))
	if err != nil {
		t.Fatal(err)
	}
	// Two batches fit into a segment, and the third begins another one.
	if err := p.Append(append(append(one, two...), batch(42, 1)...)); err != nil {
		t.Fatal(err)
	}
	if err := p.Close(25, 50); err != nil {
		t.Fatal(err)
	}
	want := "00000000000000000020.log 00000000000000000042.log 00000000000000000050.log partition.metadata"
	if got := names(t, filepath.Join(path, "orders-2-0")); got != want {
		t.Errorf("files %s, want %s", got, want)
	}

	m := controller.NewImage()
	m, _, err = controller.Merge(m, []controller.Record{
		&controller.BootstrapRecord{ClusterID: "cluster"},
		&controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: 33},
		&controller.FeatureLevelRecord{Name: controller.SecurityVersion, Level: 1},
		&controller.TopicRecord{Name: topic.Name, TopicID: topic.ID},
		&controller.PartitionRecord{TopicID: topic.ID, Replicas: []int32{1}, ISR: []int32{}, ELR: []int32{1}, Leader: 1,
			LeaderEpoch: 7, Directories: make([]protocol.UUID, 1)},
		setting("branch.source", "kafka:9092"), setting("retention.ms", "5"), setting("remote.storage.enable", "true"),
	}, 900, 4)
	if err != nil {
		t.Fatal(err)
	}
	forKafka := MetadataOf(m, false)
	if err := d.Finish(Owner{ClusterID: "cluster", NodeID: 1}, forKafka, 1); err != nil {
		t.Fatal(err)
	}
	checkpoint, err := os.Stat(filepath.Join(d.path, metadata.DirName, metadata.CheckpointName(forKafka.Offset, forKafka.Epoch)))
	if err != nil || runtime.GOOS != "windows" && checkpoint.Mode()&0o007 != 0 {
		t.Errorf("the checkpoint is missing, or others can read it: %v", err)
	}
	if len(forKafka.LeftOut) != 2 || !strings.HasPrefix(forKafka.LeftOut[0], "topic orders-2: branch.source=kafka:9092: ") {
		t.Errorf("left out: %q", forKafka.LeftOut)
	}
	got, err := metadata.ReadDir(vfs.OS, filepath.Join(path, metadata.DirName))
	if err != nil {
		t.Fatal(err)
	}
	x := got.Topic(topic.Name).Partitions[0]
	if len(x.ISR) != 1 || x.Leader != 1 || x.LeaderEpoch != 7 || got.Feature(controller.SecurityVersion) != 0 ||
		len(got.Config(controller.TopicConfig, topic.Name)) != 1 || got.Offset != 900 || got.Epoch != 4 {
		t.Errorf("partition %+v, settings %v, up to %d in epoch %d", x, got.Config(controller.TopicConfig, topic.Name),
			got.Offset, got.Epoch)
	}
	starts, err := os.ReadFile(filepath.Join(path, "log-start-offset-checkpoint"))
	if string(starts) != "0\n1\norders-2 0 25\n" {
		t.Errorf("starts %q, %v", starts, err)
	}
}

// TestCompactedStart checks that the first offset stays when compaction has removed its record.
func TestCompactedStart(t *testing.T) {
	d, path := create(t)
	p, err := d.Partition(topic, 0, segmentsOf(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Append(batch(156, 2)), p.Close(3, 158)); err != nil {
		t.Fatal(err)
	}
	if got := names(t, filepath.Join(path, "orders-2-0")); got != "00000000000000000003.log partition.metadata" {
		t.Errorf("files %s", got)
	}
}

func setting(name, value string) *controller.ConfigRecord {
	return &controller.ConfigRecord{ResourceType: controller.TopicConfig, ResourceName: topic.Name, Name: name, Value: &value}
}

func TestRefusedBatches(t *testing.T) {
	damaged := batch(5, 1)
	damaged[len(damaged)-1]++
	for name, test := range map[string]struct {
		batches []byte
		want    string
	}{
		"damaged": {damaged, "the batch at offset 5 is corrupt: delete the records up to offset 6"},
		"cut":     {batch(5, 1)[:70], "batch of length"},
		"overlap": {append(batch(5, 3), batch(7, 1)...), "a batch at offset 7 follows one that ends at 8"},
	} {
		t.Run(name, func(t *testing.T) {
			d, _ := create(t)
			p, err := d.Partition(topic, 0, segmentsOf(1<<20))
			if err != nil {
				t.Fatal(err)
			}
			defer p.Abandon()
			if err := p.Append(test.batches); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want %q", err, test.want)
			}
		})
	}
}

// TestDiscard checks that an export that failed leaves nothing, and that Create refuses its files.
func TestDiscard(t *testing.T) {
	d, path := create(t)
	if _, err := d.Partition(topic, 0, segmentsOf(1<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := Create(vfs.OS, path); err == nil || !strings.Contains(err.Error(), "is not empty (it contains orders-2-0") {
		t.Errorf("error %v for a directory with files", err)
	}
	if err := d.Discard(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the directory is still there: %v", err)
	}
}

// Kafka indexes a batch that begins more than index.interval.bytes after the last indexed one.
func TestSmallIndex(t *testing.T) {
	size := len(batch(0, 1))
	for _, c := range []struct{ indexBytes, interval, segments int }{
		{12, 0, 12}, {24, 0, 6}, {47, 0, 4}, {48, 0, 3}, {12, size, 6}, {24, size, 3}, {12, 11 * size, 1},
	} {
		d, path := create(t)
		p, err := d.Partition(topic, 0, segmentsOf(1<<20).With(map[string]string{
			"segment.index.bytes": strconv.Itoa(c.indexBytes), "index.interval.bytes": strconv.Itoa(c.interval),
		}))
		if err != nil {
			t.Fatal(err)
		}
		for offset := int64(0); offset < 12; offset += 3 {
			err = errors.Join(err, p.Append(slices.Concat(batch(offset, 1), batch(offset+1, 1), batch(offset+2, 1))))
		}
		if err := errors.Join(err, p.Close(0, 12)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(names(t, filepath.Join(path, "orders-2-0")), ".log"); got != c.segments {
			t.Errorf("%+v: %d segments", c, got)
		}
	}
}

func TestConfigsThatKafkaRejects(t *testing.T) {
	const onTopic, onBroker = controller.TopicConfig, controller.BrokerConfig
	for _, c := range []struct {
		kind              int8
		name, value, want string // want is "" if the config is left out
	}{
		{onTopic, "segment.bytes", "10000", "1048576"},
		{onTopic, "segment.bytes", "1048576", "1048576"},
		{onTopic, "segment.index.bytes", "4", "12"},
		{onTopic, "retention.ms", "-5", "-1"},
		{onTopic, "cleanup.policy", "compact,compact", "compact,compact"},
		{onTopic, "message.format.version", "2.8", ""},
		{onTopic, "compression.type", "none", ""},
		{onBroker, "log.segment.bytes", " 10000", "1048576"},
		{onBroker, "log.index.size.max.bytes", "8", "12"},
		{onBroker, "cordoned.log.dirs", "/data", ""},
		{onBroker, "metric.reporters", "com.example.Reporter", "com.example.Reporter"},
		{onBroker, "example.reporter.url", "x", "x"},
	} {
		var m Metadata
		got := ""
		if rec := m.forKafka(&controller.ConfigRecord{ResourceType: c.kind, Name: c.name, Value: &c.value}); rec != nil {
			got = *rec.(*controller.ConfigRecord).Value
		}
		if got != c.want || (len(m.LeftOut) == 1) != (c.want != c.value) {
			t.Errorf("%s=%s becomes %q, want %q; reported: %q", c.name, c.value, got, c.want, m.LeftOut)
		}
	}
}

func TestVotesAreNotExported(t *testing.T) {
	var m Metadata
	for _, rec := range (controller.Vote{State: controller.VoteAdded}).Records(1) {
		if got := m.forKafka(rec); got != nil || len(m.LeftOut) > 0 {
			t.Errorf("Kafka gets %+v; reported: %q", got, m.LeftOut)
		}
	}
}

// Kafka on an export does not use the producer ids that Weir uses if it is started again. All nodes
// of a cluster export the same id.
func TestProducerIDs(t *testing.T) {
	m, _, err := controller.Merge(controller.NewImage(), []controller.Record{
		&controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: 33},
		&controller.ProducerIDsRecord{NextProducerID: 2000},
	}, 900, 4)
	if err != nil {
		t.Fatal(err)
	}
	var next []int64
	for _, isExport := range []bool{false, true} {
		if m, _, err = controller.Merge(controller.NewImage(), MetadataOf(m, isExport).Records, 900, 4); err != nil {
			t.Fatal(err)
		}
		next = append(next, m.NextProducerID())
	}
	if next[0] < 1<<32 || next[1] != next[0] {
		t.Errorf("the next producer ids of two nodes are %d", next)
	}
}

func TestDynamicQuorum(t *testing.T) {
	source, err := config.FromSets([]string{
		"process.roles=broker,controller", "node.id=1", "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093", "controller.quorum.bootstrap.servers=localhost:9093",
	})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil || !HasDynamicQuorum(settings) {
		t.Fatalf("the quorum is not dynamic: %v", err)
	}
	for want, addresses := range map[string]map[int32]string{
		"1 CONTROLLER://localhost:9093;":                 {1: "old-host:1"},
		"1 CONTROLLER://a:1;2 CONTROLLER://[fd00::2]:2;": {2: "[fd00::2]:2", 1: "a:1"},
	} {
		voters, err := VotersOf(settings, "cluster", addresses)
		got := ""
		for _, v := range voters {
			got += fmt.Sprintf("%d %s;", v.ID, v.Endpoint)
		}
		if err != nil || got != want {
			t.Fatalf("voters %s, %v, want %s", got, err, want)
		}
		d, path := create(t)
		m := MetadataOf(controller.NewImage(), false)
		m.Voters = voters
		if err := d.Finish(Owner{ClusterID: "cluster", NodeID: 1}, m, 1); err != nil {
			t.Fatal(err)
		}
		// Kafka votes only if its directory is the voter's.
		meta, err := os.ReadFile(filepath.Join(path, "meta.properties"))
		if !strings.Contains(string(meta), fmt.Sprintf("directory.id=%s\n", voters[0].Directory)) {
			t.Errorf("meta.properties: %s, %v", meta, err)
		}
		checkpoint, err := os.ReadFile(filepath.Join(path, metadata.DirName, metadata.CheckpointName(m.Offset, m.Epoch)))
		if !bytes.Contains(checkpoint, voters[0].Directory[:]) {
			t.Errorf("the checkpoint has no voter: %v", err)
		}
	}
}

func TestCreateAllLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	full := t.TempDir()
	if err := os.Mkdir(filepath.Join(full, "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	first := filepath.Join(dir, "a")
	for _, second := range []string{first + "/", filepath.Join(first, "b"), dir, full} {
		if _, err := CreateAll(vfs.OS, []string{first, second}); err == nil || names(t, dir) != "" {
			t.Errorf("with %s: error %v, and %q is left", second, err, names(t, dir))
		}
	}
}

// Symbolic links and names that ignore case give a directory several paths.
func TestCreateAllRejectsAliases(t *testing.T) {
	dir, alias := t.TempDir(), filepath.Join(t.TempDir(), "alias")
	if err := os.Symlink(dir, alias); err != nil {
		t.Skip(err) // Windows needs a privilege for it
	}
	for _, paths := range [][]string{
		{dir, alias}, {dir, filepath.Join(alias, "b")}, {filepath.Join(dir, "a"), filepath.Join(alias, "a")},
	} {
		if _, err := CreateAll(vfs.OS, paths); err == nil || names(t, dir) != "" {
			t.Errorf("with %s: error %v, and %q is left", paths, err, names(t, dir))
		}
	}
}

// Kafka's directory from before the migration has the same cluster id, and often a higher offset.
func TestCheckNewer(t *testing.T) {
	image := func(offset, nextProducerID int64) *controller.Image {
		records := []controller.Record{&controller.ProducerIDsRecord{NextProducerID: nextProducerID}}
		m, _, err := controller.Merge(controller.NewImage(), records, offset, 4)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	own := image(50, 3<<31)
	if err := checkNewer(image(50, 2<<32), own); err != nil {
		t.Errorf("an export: %v", err)
	}
	if checkNewer(image(49, 2<<32), own) == nil || checkNewer(image(9000, 1000), own) == nil {
		t.Error("older metadata, or Kafka's original one, is accepted")
	}
}

// caseless is a file system in which names ignore case, as on macOS and Windows.
type caseless struct{ vfs.FS }

func (c caseless) Stat(name string) (fs.FileInfo, error) {
	return c.FS.Stat(filepath.Join(filepath.Dir(name), strings.ToLower(filepath.Base(name))))
}

func TestNamesThatDifferInCase(t *testing.T) {
	d, err := Create(caseless{vfs.OS}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Partition(&controller.Topic{Name: "orders"}, 0, segmentsOf(1<<20)); err != nil {
		t.Fatal(err)
	}
	_, err = d.Partition(&controller.Topic{Name: "Orders"}, 0, segmentsOf(1<<20))
	if err == nil || !strings.Contains(err.Error(), "orders-0 and Orders-0") {
		t.Errorf("got %v, want an error that names both partitions", err)
	}
}
