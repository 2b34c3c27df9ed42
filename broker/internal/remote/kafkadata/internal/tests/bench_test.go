package tests_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/controller"
	"weir/protocol"
)

// BenchmarkStart starts a broker on the data of a Kafka with 1,000 topics and 10,000 partitions.
func BenchmarkStart(b *testing.B) {
	for _, name := range []string{kafkadatatest.Kafka44Stopped, kafkadatatest.Kafka44Killed} {
		b.Run(name, func(b *testing.B) {
			dir := manyPartitions(b, filepath.Join(kafkadatatest.Unpack(b, name), "data"), 1000, 10)
			for b.Loop() {
				b.StopTimer()
				if err := os.RemoveAll(filepath.Join(dir, "__cluster_metadata-9")); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
				began := time.Now()
				first := start(b, dir)
				b.ReportMetric(float64(time.Since(began).Milliseconds()), "first-ms")
				if err := first.Close(); err != nil {
					b.Fatal(err)
				}
				began = time.Now()
				second := start(b, dir)
				b.ReportMetric(float64(time.Since(began).Milliseconds()), "second-ms")
				if err := second.Close(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// manyPartitions makes the data directory of a Kafka whose partitions are all like one of a sample.
func manyPartitions(b *testing.B, sample string, topics, partitions int) string {
	b.Helper()
	dir := b.TempDir()
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	records := []controller.Record{&controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: 33}}
	flushed := fmt.Sprintf("0\n%d\n", topics*partitions)
	for t := range topics {
		name, id := fmt.Sprint("topic-", t), protocol.UUID{1, byte(t >> 8), byte(t)}
		records = append(records, &controller.TopicRecord{Name: name, TopicID: id})
		for p := range partitions {
			records = append(records, &controller.PartitionRecord{
				PartitionID: int32(p), TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1,
				Directories: make([]protocol.UUID, 1),
			})
			flushed += fmt.Sprintf("%s %d 420\n", name, p)
			linkFiles(b, filepath.Join(sample, "orders-2-0"), filepath.Join(dir, fmt.Sprint(name, "-", p)))
		}
	}
	var checkpoint bytes.Buffer
	check(metadata.WriteCheckpoint(&checkpoint, slices.Values(records), 1))
	check(os.Mkdir(filepath.Join(dir, metadata.DirName), 0o755))
	for name, text := range map[string]string{
		"meta.properties": "version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n",
		metadata.DirName + "/" + metadata.CheckpointName(100, 1): checkpoint.String(),
		"recovery-point-offset-checkpoint":                       flushed,
	} {
		check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	if hasFile(sample, ".kafka_cleanshutdown") {
		check(os.WriteFile(filepath.Join(dir, ".kafka_cleanshutdown"), nil, 0o644))
	}
	return dir
}

func hasFile(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// linkFiles makes a folder with links to the files of another.
func linkFiles(b *testing.B, from, to string) {
	b.Helper()
	err := os.Mkdir(to, 0o755)
	if err == nil {
		err = filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || e.Name() == "partition.metadata" {
				return err
			}
			return os.Link(path, filepath.Join(to, e.Name()))
		})
	}
	if err != nil {
		b.Fatal(err)
	}
}
