package metadata

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

var (
	topicID  = protocol.UUID{1}
	features = &controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: 33}
	topic    = &controller.TopicRecord{Name: "orders", TopicID: topicID}
)

func partition(id int32) *controller.PartitionRecord {
	return &controller.PartitionRecord{
		PartitionID: id,
		TopicID:     topicID,
		Replicas:    []int32{1},
		ISR:         []int32{},
		Directories: []protocol.UUID{{9}},
		ELR:         []int32{1},
		Leader:      -1,
	}
}

func setting(name, value string) *controller.ConfigRecord {
	return &controller.ConfigRecord{
		ResourceType: controller.TopicConfig,
		ResourceName: "orders",
		Name:         name,
		Value:        &value,
	}
}

// kafkaRecord returns a record of a type that only Kafka has. Its fields follow the header.
func kafkaRecord(key byte, fields ...byte) []byte { return append([]byte{1, key, 0}, fields...) }

// batch returns a batch of records of this binary, or of encoded ones.
func batch(offset int64, records ...any) record.Batch {
	b := record.Builder{BaseOffset: offset, LeaderEpoch: 3}
	for _, r := range records {
		value, ok := r.([]byte)
		if !ok {
			value = controller.AppendRecord(nil, r.(controller.Record))
		}
		b.Add(1, nil, value)
	}
	return b.Bytes()
}

func writeFile(t *testing.T, dir, name string, parts ...[]byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), slices.Concat(parts...), 0o600); err != nil {
		t.Fatal(err)
	}
}

func writeCheckpoint(t *testing.T, dir string, offset int64, records ...controller.Record) {
	t.Helper()
	var out bytes.Buffer
	if err := WriteCheckpoint(&out, slices.Values(records), 1); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, CheckpointName(offset, 2), out.Bytes())
}

func logName(offset int64) string {
	name, _, _ := strings.Cut(CheckpointName(offset, 0), "-")
	return name + ".log"
}

func TestReadDir(t *testing.T) {
	dir := t.TempDir()
	// Kafka's records from before 3.7 are of version 0, without directories. The last partition
	// comes first, as after a move from ZooKeeper.
	old := controller.AppendRecord(nil, partition(1))
	old[2] = 0
	const added = 1 + 16 + 1 + 7 // the directories, and the tagged field with the ELR
	old = append(old[:len(old)-added], 0)
	writeCheckpoint(t, dir, 10, features, topic)
	writeFile(t, dir, CheckpointName(20, 2), batch(0, topic)) // not whole
	writeFile(t, dir, CheckpointName(30, 2)+".part", batch(0, topic))
	writeFile(t, dir, logName(5), batch(5, topic, topic, topic, topic, topic), // in the checkpoint
		batch(10, old, partition(0)),
		batch(12, kafkaRecord(keyBeginTransaction, 0), setting("a", "ended")),
		batch(14, setting("b", "ended"), kafkaRecord(keyEndTransaction, 0), kafkaRecord(keyNoOp, 0)),
		batch(17, kafkaRecord(keyBeginTransaction, 0), setting("a", "aborted"),
			kafkaRecord(keyAbortTransaction, 0)))
	writeFile(t, dir, logName(20), batch(20, kafkaRecord(keyClearELR, 7, 'o', 'r', 'd', 'e', 'r', 's', 0)),
		batch(21, kafkaRecord(keyBeginTransaction, 0), setting("a", "open")), batch(23, topic)[:70])
	writeFile(t, dir, logName(30), batch(30, setting("a", "after a damaged batch")))

	m, err := ReadDir(vfs.OS, dir)
	if err != nil {
		t.Fatal(err)
	}
	if m.Offset != 23 || m.Epoch != 3 {
		t.Errorf("the log ends at %d in epoch %d, want 23 in 3", m.Offset, m.Epoch)
	}
	if c := m.Config(controller.TopicConfig, "orders"); len(c) != 2 || c["a"] != "ended" || c["b"] != "ended" {
		t.Errorf("settings %v, want those of the transaction that has ended", c)
	}
	orders := m.Topic("orders")
	if len(orders.Partitions) != 2 || len(orders.Partitions[1].Directories) != 1 ||
		orders.Partitions[0].Directories[0] != (protocol.UUID{9}) {
		t.Fatalf("partitions %+v", orders.Partitions)
	}
	for id, p := range orders.Partitions {
		if len(p.ELR) != 0 {
			t.Errorf("partition %d has eligible leader replicas %v after a ClearElrRecord", id, p.ELR)
		}
	}
}

func TestRefusedMetadata(t *testing.T) {
	newer := &controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: 34}
	for name, test := range map[string]struct {
		fill func(dir string)
		want string
		is   error
	}{
		"empty": {func(string) {}, "no checkpoint and no log", fs.ErrNotExist},
		"newer version": {func(dir string) { writeCheckpoint(t, dir, 10, newer) },
			"metadata.version 34: it was written by a Kafka release after 4.4", errTooNew},
		"unknown type": {func(dir string) { writeFile(t, dir, logName(0), batch(0, kafkaRecord(99, 0))) },
			"record of type 99, version 0: it was written by a Kafka release after 4.4", errTooNew},
		"missing checkpoint": {func(dir string) { writeFile(t, dir, logName(7), batch(7, topic)) },
			"the log starts at offset 7, and no complete checkpoint reaches that offset", nil},
		"damaged record": {func(dir string) { writeFile(t, dir, logName(0), batch(0, []byte{1, 2, 0, 200})) },
			"offset 0: ", protocol.ErrMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			test.fill(dir)
			_, err := ReadDir(vfs.OS, dir)
			if err == nil || !strings.Contains(err.Error(), test.want) ||
				test.is != nil && !errors.Is(err, test.is) {
				t.Errorf("error %v, want %q", err, test.want)
			}
		})
	}
}

// TestWriteCheckpoint writes more than one batch and reads it back.
func TestWriteCheckpoint(t *testing.T) {
	dir := t.TempDir()
	records := []controller.Record{features, topic}
	for id := range int32(5000) {
		records = append(records, partition(id))
	}
	writeCheckpoint(t, dir, 100, records...)
	m, err := ReadDir(vfs.OS, dir)
	if err != nil {
		t.Fatal(err)
	}
	got := slices.Collect(m.Records())
	if len(got) != len(records) || m.Offset != 100 || m.Epoch != 2 {
		t.Errorf("%d records up to %d in epoch %d, want %d up to 100 in 2", len(got), m.Offset, m.Epoch,
			len(records))
	}
}

// FuzzReplay replays any records, each with its length before it: there must be no panic.
func FuzzReplay(f *testing.F) {
	join := func(records ...controller.Record) (data []byte) {
		for _, r := range records {
			value := controller.AppendRecord(nil, r)
			data = append(binary.AppendUvarint(data, uint64(len(value))), value...)
		}
		return data
	}
	f.Add(join(features, topic, partition(0), partition(1), setting("a", "b")))
	f.Add(append(join(topic, partition(0)), 4, 1, keyClearELR, 0, 1))
	f.Fuzz(func(_ *testing.T, data []byte) {
		r := newReplay()
		for len(data) > 0 {
			size, n := binary.Uvarint(data)
			if n <= 0 || size > uint64(len(data)-n) || r.addRecord(data[n:][:size]) != nil {
				break
			}
			data = data[n+int(size):]
		}
		_, _ = r.finish()
	})
}
