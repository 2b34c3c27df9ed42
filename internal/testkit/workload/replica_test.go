package workload

import (
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// replicaOf makes a batch of each "value", "key=value" or tombstone "key=". An empty string is a gap.
func replicaOf(start int64, contents ...string) replica {
	r := replica{start: start, end: start + int64(len(contents))}
	for i, text := range contents {
		record := kmsg.Record{Value: []byte(text)}
		if key, value, ok := strings.Cut(text, "="); ok {
			record = kmsg.Record{Key: []byte(key), Value: append([]byte(nil), value...)}
		}
		if text != "" {
			r.batches = append(r.batches, Batch{RecordBatch: kmsg.RecordBatch{FirstOffset: start + int64(i)}, records: []kmsg.Record{record}})
		}
	}
	return r
}

func TestCompare(t *testing.T) {
	otherEpoch := replicaOf(0, "a=1")
	otherEpoch.batches[0].PartitionLeaderEpoch++
	for _, c := range []struct {
		want      string
		compacted bool
		other     replica
	}{
		{"", false, replicaOf(1, "a=", "b=1", "b=2")},
		{"offset 2", false, replicaOf(1, "a=", "b=2")},
		{"epoch 1", false, otherEpoch},
		{"begins at offset 2", false, replicaOf(0, "a=1", "", "b=1")},
		{"", true, replicaOf(0, "", "", "b=1")},
		{"offset 0", true, replicaOf(0, "a=2", "a=", "b=1")},
		{`key "a"`, true, replicaOf(0, "a=1", "", "b=1")},
	} {
		wantError(t, c.want, compare([]replica{replicaOf(0, "a=1", "a=", "b=1"), c.other}, c.compacted))
	}
}

func TestCheckStarts(t *testing.T) {
	replicas := []replica{{start: 1}, {start: 2}}
	configs := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	wantError(t, "", checkStarts(replicas, 2, configs))
	wantError(t, "starts at offset 2", checkStarts(replicas, 1, configs))
	configs["retention.ms"] = "1"
	wantError(t, "", checkStarts(replicas, 1, configs))
}

func TestCompareMetadata(t *testing.T) {
	type view = kmsg.MetadataResponse
	healthy := func() *view {
		return &view{
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 2}, {NodeID: 1}},
			Topics: []kmsg.MetadataResponseTopic{{Topic: new(Topic), Partitions: []kmsg.MetadataResponseTopicPartition{
				{Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2, 1}},
			}}},
		}
	}
	for want, change := range map[string]func(*view){
		"":                       func(*view) {},
		"lists the brokers":      func(v *view) { v.Brokers = v.Brokers[:1] },
		"differ":                 func(v *view) { v.Topics = nil },
		"topic id 01":            func(v *view) { v.Topics[0].TopicID[0]++ },
		"epoch 1":                func(v *view) { v.Topics[0].Partitions[0].LeaderEpoch++ },
		"not in sync: leader -1": func(v *view) { v.Topics[0].Partitions[0].Leader = -1 },
		"not in sync: leader 2":  func(v *view) { v.Topics[0].Partitions[0].ISR = []int32{2} },
	} {
		other := healthy()
		change(other)
		wantError(t, want, compareMetadata([]int32{1, 2}, []*view{healthy(), other}))
	}
}

func TestReadFiles(t *testing.T) {
	batch := kmsg.RecordBatch{Length: batchHeader - batchPrefix, Magic: 2}
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[CRCFrom:], castagnoli))
	intact := batch.AppendTo([]byte{batchHeader})
	batch.FirstOffset++
	longer := batch.AppendTo(append(slices.Clone(intact), batchHeader))
	batch.MaxTimestamp++
	for want, segment := range map[string][]byte{
		"": intact, "no segment": nil, "invalid entry": intact[:20], "end at offset 2": longer, "wrong CRC": batch.AppendTo([]byte{batchHeader}),
	} {
		dir := t.TempDir()
		wal := filepath.Join(dir, "stream-0.id", "wal")
		if err := errors.Join(os.Mkdir(filepath.Join(dir, "stream-0.old"), 0o755),
			os.MkdirAll(wal, 0o755), os.WriteFile(filepath.Join(wal, "1"), segment, 0o644)); err != nil {
			t.Fatal(err)
		}
		r := replica{end: 1}
		wantError(t, want, r.readFiles([]string{dir}, first, false))
	}
}
