package export

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/kafkadata/metadata"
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
	p, err := d.Partition(topic, 0, int64(len(one)+len(two)))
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
	forKafka := MetadataOf(m)
	if err := d.Finish(Owner{ClusterID: "cluster", NodeID: 1}, forKafka, 1); err != nil {
		t.Fatal(err)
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
	p, err := d.Partition(topic, 0, 1<<20)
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
		"damaged": {damaged, "the batch at offset 5 is damaged: delete the records up to offset 6"},
		"cut":     {batch(5, 1)[:70], "batch of length"},
		"overlap": {append(batch(5, 3), batch(7, 1)...), "a batch at offset 7 follows one that ends at 8"},
	} {
		t.Run(name, func(t *testing.T) {
			d, _ := create(t)
			p, err := d.Partition(topic, 0, 1<<20)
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
	if _, err := d.Partition(topic, 0, 1<<20); err != nil {
		t.Fatal(err)
	}
	if _, err := Create(vfs.OS, path); err == nil || !strings.Contains(err.Error(), "is not empty, it has orders-2-0") {
		t.Errorf("error %v for a directory with files", err)
	}
	if err := d.Discard(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the directory is still there: %v", err)
	}
}
