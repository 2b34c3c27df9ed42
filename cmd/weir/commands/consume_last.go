package commands

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/fetchwake"
)

// readLast prints the newest records of all spans together, by their time. With Follow, it goes on
// at the ends.
func (r *reader) readLast(ctx context.Context, spans map[int32]span, size int) error {
	fetchwake.Start(r.kafka) // for forget
	t := newTail(size)
	r.take = t.add
	before := maps.Clone(spans) // what has not been read yet
	// Offsets can lack a record, after a compaction for example. So a pass that finds too few
	// records is followed by one that begins earlier.
	for reach := int64(size); ; reach = 4*reach + 100 {
		pass := map[int32]span{}
		for p, s := range before {
			if t.counts[p] < size && s.first < s.next {
				pass[p] = span{max(s.first, s.next-reach), s.next}
				before[p] = span{s.first, pass[p].first}
			}
		}
		if len(pass) == 0 {
			break
		}
		t.begin()
		if err := r.read(ctx, pass, false); err != nil {
			return err
		}
		r.forget(slices.Collect(maps.Keys(pass)))
	}
	r.take = r.format
	t.cut()
	for _, record := range t.records {
		full, err := r.format(record.Record)
		if full || err != nil {
			_, failed := r.write()
			return errors.Join(err, failed)
		}
	}
	if closed, err := r.write(); closed || !r.what.Follow {
		return err
	}
	for p, s := range spans {
		spans[p] = span{s.next, s.next}
	}
	return r.read(ctx, spans, true)
}

// forget makes the client ready to read partitions again from another offset.
func (r *reader) forget(partitions []int32) {
	r.kafka.RemoveConsumePartitions(map[string][]int32{r.what.Topic: partitions})
	r.kafka.ResumeFetchPartitions(map[string][]int32{r.what.Topic: partitions})
}

// tail keeps the newest records of several partitions. It reads each partition in passes, of which
// the first has the latest records. The records of a partition keep their order, even if their
// times have another.
type tail struct {
	size    int
	records []timedRecord
	counts  map[int32]int       // how many records each partition had
	firsts  map[int32]time.Time // of the first record of each partition in this pass
	recent  map[int32]time.Time // of the record before
	limits  map[int32]time.Time // of the first record in the pass before, which is later
}

// timedRecord is a record with the time that decides its place among the records of other
// partitions.
type timedRecord struct {
	*kgo.Record
	time time.Time
}

func newTail(size int) *tail {
	return &tail{size: size, counts: map[int32]int{}, limits: map[int32]time.Time{}}
}

// begin begins a pass.
func (t *tail) begin() {
	maps.Copy(t.limits, t.firsts)
	t.firsts = map[int32]time.Time{}
	t.recent = map[int32]time.Time{}
}

// add keeps a record until there are enough newer ones. It implements reader.take.
func (t *tail) add(r *kgo.Record) (full bool, err error) {
	at, more := t.recent[r.Partition]
	if !more || r.Timestamp.After(at) {
		at = r.Timestamp
	}
	if limit, ok := t.limits[r.Partition]; ok && at.After(limit) {
		at = limit
	}
	if !more {
		t.firsts[r.Partition] = at
	}
	t.recent[r.Partition] = at
	t.counts[r.Partition]++
	t.records = append(t.records, timedRecord{r, at})
	if len(t.records) > 2*t.size+1000 {
		t.cut()
	}
	return false, nil
}

// cut sorts the records, and drops all but the newest.
func (t *tail) cut() {
	slices.SortFunc(t.records, func(a, b timedRecord) int {
		return cmp.Or(a.time.Compare(b.time), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	if extra := len(t.records) - t.size; extra > 0 {
		t.records = slices.Delete(t.records, 0, extra)
	}
}
