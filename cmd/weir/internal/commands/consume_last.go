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
	"weir/client/fetch"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readLast prints the newest records of all ranges together, by their time. With Follow, it
// continues at the ends.
func (r *reader) readLast(ctx context.Context, topics []fetch.TopicRanges, size int) error {
	t := newTail(size)
	keep := func(record *kgo.Record) error { return t.add(fetch.Detach(record)) }
	before := make([]map[int32]fetch.Range, len(topics)) // what has not been read yet
	for i, topic := range topics {
		before[i] = maps.Clone(topic.Ranges)
	}
	// Offsets can lack a record, after a compaction for example. So a pass that finds too few
	// records is followed by one that begins earlier.
	var unread error // the records that could be read are printed before it
	for reach := int64(size); unread == nil; reach = 4*reach + 100 {
		var passes []fetch.TopicRanges
		for i, topic := range topics {
			pass := map[int32]fetch.Range{}
			for p, s := range before[i] {
				if t.counts[client.TopicPartition{Topic: r.topics[i], Partition: p}] < size && s.From < s.To {
					pass[p] = fetch.Range{From: max(s.From, s.To-reach), To: s.To}
					before[i][p] = fetch.Range{From: s.From, To: pass[p].From}
				}
			}
			if len(pass) > 0 {
				passes = append(passes, fetch.TopicRanges{Reader: topic.Reader, Ranges: pass})
			}
		}
		if len(passes) == 0 {
			break
		}
		t.begin()
		if unread = r.read(ctx, passes, fetch.Stream{}, keep); ctx.Err() != nil {
			return cmp.Or(unread, ctx.Err())
		}
	}
	t.cut()
	r.isBeforeLimit = t.admits
	var err error
	for i := 0; i < len(t.records) && !r.enough && err == nil; i++ {
		err = errors.Join(r.format(t.records[i].Record), r.writeIfFull())
	}
	if err = errors.Join(unread, err, r.write()); err != nil || r.enough || !r.what.Follow {
		return err
	}
	for _, topic := range topics {
		for p, s := range topic.Ranges {
			topic.Ranges[p] = fetch.Range{From: s.To}
		}
	}
	return r.read(ctx, topics, fetch.Stream{Follow: true}, r.format)
}

// tail keeps the newest records of several partitions. It reads each partition in passes, of which
// the first has the latest records. The records of a partition keep their order, even if their
// times have another.
type tail struct {
	size    int
	records []timedRecord
	counts  map[client.TopicPartition]int       // how many records each partition had
	firsts  map[client.TopicPartition]time.Time // of the first record of each partition in this pass
	recent  map[client.TopicPartition]time.Time // of the record before
	limits  map[client.TopicPartition]time.Time // of the first record in the pass before, which is later
}

// timedRecord is a record with the time that decides its place among the records of other
// partitions.
type timedRecord struct {
	*kgo.Record
	time time.Time
}

func newTail(size int) *tail {
	return &tail{size: size, counts: map[client.TopicPartition]int{}, limits: map[client.TopicPartition]time.Time{}}
}

// begin begins a pass.
func (t *tail) begin() {
	maps.Copy(t.limits, t.firsts)
	t.firsts = map[client.TopicPartition]time.Time{}
	t.recent = map[client.TopicPartition]time.Time{}
}

// add keeps a record until there are enough newer ones.
func (t *tail) add(r *kgo.Record) error {
	p := client.TopicPartition{Topic: r.Topic, Partition: r.Partition}
	at, more := t.recent[p]
	if !more || r.Timestamp.After(at) {
		at = r.Timestamp
	}
	if limit, ok := t.limits[p]; ok && at.After(limit) {
		at = limit
	}
	if !more {
		t.firsts[p] = at
	}
	t.recent[p] = at
	t.counts[p]++
	t.records = append(t.records, timedRecord{r, at})
	if len(t.records) > 2*t.size {
		t.cut()
	}
	return nil
}

// admits reports whether a record after its partition's others would be kept. cut must precede it.
func (t *tail) admits(r *kgo.Record) bool {
	if len(t.records) < t.size {
		return true
	}
	return slices.ContainsFunc(t.records, func(kept timedRecord) bool {
		return kept.Topic == r.Topic && kept.Partition == r.Partition || !r.Timestamp.Before(kept.time)
	})
}

// cut sorts the records, and drops all but the newest.
func (t *tail) cut() {
	slices.SortFunc(t.records, func(a, b timedRecord) int {
		return cmp.Or(a.time.Compare(b.time), strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	if extra := len(t.records) - t.size; extra > 0 {
		t.records = slices.Delete(t.records, 0, extra)
	}
}
