package workload

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CompareFiles takes one look at the segments of all replicas, and returns nil if they are intact and
// have the same records. dirs has each broker's log directories. It fetches no records, so brokers must
// find damage by themselves. No client may write. Brokers may be changing files, so callers retry.
func CompareFiles(ctx context.Context, client *kgo.Client, dirs map[int32][]string) error {
	return compareAll(ctx, client, func(topic kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition, configs map[string]string) ([]replica, error) {
		of, leader := partition{*topic.Topic, p.Partition}, client.Broker(int(p.Leader))
		start, startErr := listOffset(ctx, leader, of, earliest)
		end, endErr := listOffset(ctx, leader, of, latest)
		if err := cmp.Or(startErr, endErr); err != nil {
			return nil, err
		}
		var replicas []replica
		for _, id := range p.Replicas {
			r := replica{broker: id, start: start, end: end}
			if err := r.readFiles(dirs[id], of, configs["remote.storage.enable"] == "true"); err != nil {
				return nil, fmt.Errorf("broker %d: %w", id, err)
			}
			replicas = append(replicas, r)
		}
		return replicas, nil
	})
}

// readFiles reads the replica's batches, which must reach its end. Brokers delete tiered segments
// independently, so a tiered replica starts with its first local batch.
func (r *replica) readFiles(dirs []string, of partition, tiered bool) (err error) {
	var logs []string
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			// Removed and stray logs have a second dot.
			if id, ok := strings.CutPrefix(e.Name(), of.String()+"."); ok && !strings.Contains(id, ".") && !strings.HasSuffix(id, "-future") {
				logs = append(logs, filepath.Join(dir, e.Name()))
			}
		}
	}
	// After a crash, the directory of a deleted topic may remain without segments.
	logs = slices.DeleteFunc(logs, func(log string) bool { return len(segments(log)) == 0 })
	if len(logs) > 1 {
		return fmt.Errorf("the partition has several logs: %q", logs)
	}
	if len(logs) == 1 {
		if r.batches, err = ReadLog(logs[0]); err != nil {
			return err
		}
	}
	if len(r.batches) == 0 {
		if tiered {
			r.start = r.end
		}
		return errorIf(r.start < r.end, "no segment has the offsets from %d to %d", r.start, r.end)
	}
	if tiered {
		r.start = max(r.start, r.batches[0].FirstOffset)
	}
	end := r.batches[len(r.batches)-1].Next()
	return errorIf(end != r.end, "the segments end at offset %d, and the leader's log at %d", end, r.end)
}

// segments returns the sorted paths of a log's segments.
func segments(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "wal", "[0-9]*")) // the pattern is valid
	return files
}

// ReadLog returns the batches in a partition's directory, or the first damage. It follows
// docs/reference/formats/segment.md. It can also fail because the broker is changing the files.
func ReadLog(dir string) (batches []Batch, err error) {
	files := segments(dir)
	for i, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for at := 0; at < len(data); {
			length, n := binary.Uvarint(data[at:]) // 0 is the padding of a compacted segment
			if n <= 0 || length > uint64(len(data)-at-n) {
				return nil, fmt.Errorf("%s: invalid entry at byte %d", file, at)
			}
			at += n
			for end := at + int(length); at < end; {
				b, err := readBatch(data[at:end])
				if err != nil {
					return nil, fmt.Errorf("%s: corrupt batch at byte %d: %w", file, at, err)
				}
				b.File, b.Position, b.Sealed = file, int64(at), i < len(files)-1
				batches = append(batches, b)
				at += int(b.Size())
			}
		}
	}
	return batches, nil
}
