package faults

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file reads segments as docs/formats/segment.md describes them, without Weir's code.

const (
	batchHeader = 61
	crcFrom     = 21 // a batch's CRC covers the bytes from here

	transactionalFlag = 0x10
	controlFlag       = 0x20
)

// storedBatch is an intact batch in a segment.
type storedBatch struct {
	kmsg.RecordBatch
	file     string
	position int64
	sealed   bool // the file is not the log's last one
}

func (b *storedBatch) size() int64 { return 12 + int64(b.Length) }
func (b *storedBatch) next() int64 { return b.FirstOffset + int64(b.LastOffsetDelta) + 1 }

// batchID is the same for the copies of a batch on all replicas.
type batchID struct {
	offset     int64
	epoch, crc int32
}

func (b *storedBatch) id() batchID { return batchID{b.FirstOffset, b.PartitionLeaderEpoch, b.CRC} }

// logNames returns the directories of the partitions that any broker has records of.
func (r *run) logNames() []string {
	var names []string
	for _, b := range r.nodes {
		found, _ := filepath.Glob(filepath.Join(b.dir, "data", "*-*.*", "wal")) // the pattern is valid
		for _, path := range found {
			names = append(names, filepath.Base(filepath.Dir(path)))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readLog returns the batches in a broker's files of a partition, or the first damage. It can also
// fail because the broker is just changing the files.
func (b *node) readLog(name string) (batches []storedBatch, err error) {
	files, _ := filepath.Glob(filepath.Join(b.dir, "data", name, "wal", "[0-9]*")) // sorted
	for i, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for at := 0; at < len(data); {
			length, n := binary.Uvarint(data[at:]) // 0 is the padding of a compacted file
			if n <= 0 || length > uint64(len(data)-at-n) {
				return nil, fmt.Errorf("%s: invalid entry at byte %d", file, at)
			}
			at += n
			for end := at + int(length); at < end; {
				batch := storedBatch{file: file, position: int64(at), sealed: i < len(files)-1}
				if batch.ReadFrom(data[at:end]) != nil || batch.size() < batchHeader ||
					uint32(batch.CRC) != crc32.Checksum(data[at+crcFrom:at+int(batch.size())], castagnoli) {
					return nil, fmt.Errorf("%s: corrupt batch at byte %d", file, at)
				}
				batches = append(batches, batch)
				at += int(batch.size())
			}
		}
	}
	return batches, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// intact waits until the files of all replicas are intact and have the same records. No client may
// write any more. The test sends no command: the brokers must find and repair damage by themselves.
func (r *run) intact() {
	r.t.Helper()
	start, names := time.Now(), r.logNames()
	if len(names) < 4*partitions {
		r.t.Fatalf("the brokers have only the logs %q", names)
	}
	for _, name := range names {
		for err := r.compareFiles(name); err != nil; err = r.compareFiles(name) {
			if time.Since(start) > settleWithin {
				r.t.Errorf("%v after the last fault, the replicas of %s are not intact and equal: %v", settleWithin, name, err)
				break
			}
			time.Sleep(200 * time.Millisecond) // files can only be polled
		}
	}
	r.logf("compared the files of %d partitions in %.1fs; %d batches were damaged", len(names), time.Since(start).Seconds(), r.damaged)
}

// compareFiles compares the replicas of a partition. Brokers compact the internal topics and delete
// tiered segments independently, so there it compares what a reader can see on each of them.
func (r *run) compareFiles(name string) error {
	compacted := strings.HasPrefix(name, "__")
	tiered := r.store != nil && !compacted && !strings.HasPrefix(name, topicLocal+"-")
	var logs [brokers][]storedBatch
	var from int64
	for i, b := range r.nodes {
		var err error
		if logs[i], err = b.readLog(name); err != nil {
			return err
		}
		for j := 1; j < len(logs[i]); j++ {
			if end, base := logs[i][j-1].next(), logs[i][j].FirstOffset; base < end || base > end && !compacted {
				return fmt.Errorf("on broker %d, offset %d follows offset %d", b.id, base, end-1)
			}
		}
		if tiered && len(logs[i]) > 0 {
			from = max(from, logs[i][0].FirstOffset)
		}
	}
	var first map[string]string
	for i, batches := range logs {
		if tiered && len(batches) == 0 {
			continue
		}
		got := map[string]string{}
		if compacted {
			var err error
			if got, err = latestValues(batches); err != nil {
				return err
			}
		}
		for _, b := range batches {
			if !compacted && b.FirstOffset >= from {
				got[fmt.Sprint("offset ", b.FirstOffset)] = fmt.Sprint(b.id())
			}
		}
		if first == nil {
			first = got
		}
		for _, key := range slices.Concat(slices.Collect(maps.Keys(first)), slices.Collect(maps.Keys(got))) {
			if first[key] != got[key] {
				return fmt.Errorf("for %q, broker %d has %q, and another one %q", key, i+1, got[key], first[key])
			}
		}
	}
	return nil
}

// latestValues returns the last value of each key that is not deleted, with its offset. Records of
// aborted and of open transactions do not count.
func latestValues(batches []storedBatch) (map[string]string, error) {
	values, seen := map[string]string{}, map[string]bool{}
	commits := map[int64]bool{} // by producer: whether its next marker commits
	for _, b := range slices.Backward(batches) {
		var records []kmsg.Record
		for rest := b.Records; len(rest) > 0; {
			n, size := binary.Varint(rest)
			var record kmsg.Record
			if size <= 0 || n < 0 || n > int64(len(rest)-size) || record.ReadFrom(rest[:size+int(n)]) != nil {
				return nil, fmt.Errorf("%s: invalid record in the batch at byte %d", b.file, b.position)
			}
			records, rest = append(records, record), rest[size+int(n):]
		}
		for _, record := range slices.Backward(records) {
			switch key := string(record.Key); {
			case b.Attributes&controlFlag != 0:
				commits[b.ProducerID] = key == "\x00\x00\x00\x01"
			case b.Attributes&transactionalFlag != 0 && !commits[b.ProducerID], seen[key]:
			default:
				if seen[key] = true; record.Value != nil {
					values[key] = fmt.Sprint(b.FirstOffset+int64(record.OffsetDelta), " ", string(record.Value))
				}
			}
		}
	}
	return values, nil
}
