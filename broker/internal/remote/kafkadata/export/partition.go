package export

import (
	"fmt"
	"math"
	"path/filepath"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// maxSegment is the size of Kafka's segments unless a topic has a smaller one.
const maxSegment = 1 << 30

// timeEntryBytes is the size of an entry in Kafka's time index, which fills before its offset index.
const timeEntryBytes = 12

// segmentIndex predicts the indexes that Kafka builds for a segment at its first start. Kafka exits
// if they need more than segment.index.bytes.
type segmentIndex struct {
	interval int64 // index.interval.bytes
	capacity int   // in entries, without the one that Kafka adds when it closes the segment
	entries  int
	last     int64 // the position of the batch with the last entry
}

// add reports whether the index has capacity for a batch at a position, and counts its entry.
func (x *segmentIndex) add(position int64) bool {
	if position-x.last <= x.interval {
		return true
	}
	x.entries++
	x.last = position
	return x.entries <= x.capacity
}

// Partition is a partition of a Directory that is being written.
type Partition struct {
	directory    *Directory
	name, path   string
	segmentBytes int64
	index        segmentIndex // of the last segment

	file vfs.File // the last segment, or nil before the first one
	base int64    // the offset in its name
	size int64
	next int64 // the offset after the last batch

	// first is the offset in the name of the first segment, whose last batch ends at firstEnd.
	first, firstEnd int64
}

// Append writes whole batches, as they are. Each begins at or above the end of the one before.
func (p *Partition) Append(batches []byte) error {
	done, pos := 0, 0 // what was written, and where the next batch begins
	for pos < len(batches) {
		b, _, err := record.Next(batches[pos:])
		switch {
		case err != nil:
			return fmt.Errorf("%s at offset %d: %w", p.name, p.next, err)
		case b.BaseOffset() < p.next:
			return fmt.Errorf("%s: a batch at offset %d follows one that ends at %d", p.name, b.BaseOffset(), p.next)
		case !b.CheckCRC():
			// Kafka would cut the log here, and say nothing.
			return fmt.Errorf("%s: the batch at offset %d is corrupt: delete the records up to offset %d "+
				"with kafka-delete-records, or delete the topic", p.name, b.BaseOffset(), b.NextOffset())
		case p.file == nil || p.size+int64(pos-done+len(b)) > p.segmentBytes && p.size+int64(pos-done) > 0 ||
			b.NextOffset()-p.base > math.MaxInt32 || !p.index.add(p.size+int64(pos-done)):
			if err := p.write(batches[done:pos]); err != nil {
				return err
			}
			done = pos
			if err := p.roll(b.BaseOffset()); err != nil {
				return err
			}
		}
		pos += len(b)
		p.next = b.NextOffset()
	}
	return p.write(batches[done:])
}

// Next returns the offset after the last batch.
func (p *Partition) Next() int64 { return p.next }

func (p *Partition) write(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	n, err := p.file.Write(b)
	p.size += int64(n)
	return err
}

// roll begins a segment at an offset.
func (p *Partition) roll(base int64) error {
	if p.file == nil {
		p.first = base
	} else if err := p.closeSegment(); err != nil {
		return err
	}
	p.base, p.size = base, 0
	p.index.entries, p.index.last = 0, 0
	var err error
	p.file, err = p.directory.fs.Create(p.segmentPath(base))
	return err
}

func (p *Partition) segmentPath(base int64) string {
	return filepath.Join(p.path, fmt.Sprintf("%020d.log", base))
}

func (p *Partition) closeSegment() error {
	if p.base == p.first {
		p.firstEnd = p.next
	}
	err := closeSynced(p.file, nil)
	p.file = nil
	return err
}

// Close ends the partition. Its first and its next record have the offsets start and end.
func (p *Partition) Close(start, end int64) error {
	if p.file == nil || p.next < end {
		// An empty segment keeps the end of the log.
		if err := p.roll(end); err != nil {
			return err
		}
	}
	d := p.directory
	if start > p.first {
		d.addOffset(&d.starts, p.name, start)
	}
	d.addOffset(&d.ends, p.name, end)
	err := p.closeSegment()
	if err == nil && start < p.first && p.firstEnd > p.first && p.firstEnd-start <= math.MaxInt32 {
		// Compaction has removed the first records. The name keeps the start of the log.
		err = d.fs.Rename(p.segmentPath(p.first), p.segmentPath(start))
	}
	if err == nil {
		err = d.fs.SyncDir(p.path)
	}
	return err
}

// Abandon closes the files of a partition after an error.
func (p *Partition) Abandon() {
	if p.file != nil {
		p.file.Close()
	}
}
