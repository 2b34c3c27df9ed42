package commands

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readLast prints the newest records of all ranges together, by their time. With Follow, it
// continues at the ends.
func (r *reader) readLast(ctx context.Context, ranges map[int32]client.Range, size int) error {
	t := newTail(size)
	keep := func(record *kgo.Record) error { return t.add(detach(record)) }
	before := maps.Clone(ranges) // what has not been read yet
	// Offsets can lack a record, after a compaction for example. So a pass that finds too few
	// records is followed by one that begins earlier.
	var unread error // the records that could be read are printed before it
	for reach := int64(size); unread == nil; reach = 4*reach + 100 {
		pass := map[int32]client.Range{}
		for p, s := range before {
			if t.counts[p] < size && s.From < s.To {
				pass[p] = client.Range{From: max(s.From, s.To-reach), To: s.To}
				before[p] = client.Range{From: s.From, To: pass[p].From}
			}
		}
		if len(pass) == 0 {
			break
		}
		t.begin()
		if unread = r.read(ctx, pass, false, keep); ctx.Err() != nil {
			return unread
		}
	}
	t.cut()
	var err error
	for i := 0; i < len(t.records) && !r.enough && err == nil; i++ {
		err = r.format(t.records[i].Record)
	}
	if err = errors.Join(unread, err, r.write()); err != nil || r.enough || !r.what.Follow {
		return err
	}
	for p, s := range ranges {
		ranges[p] = client.Range{From: s.To}
	}
	return r.read(ctx, ranges, true, r.format)
}

// detach copies a record. Otherwise, it would keep its whole batch or fetch response in memory.
func detach(r *kgo.Record) *kgo.Record {
	c := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp,
		Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)})
	}
	return c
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

// add keeps a record until there are enough newer ones.
func (t *tail) add(r *kgo.Record) error {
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
	return nil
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
