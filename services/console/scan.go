package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/fetch"
	"weir/client/redrive"
	"weir/client/where"
	"weir/protocol/record"
)

// A page that has to search stops after searchTime or searchBytes, and says how far it has got. If
// it has found nothing, the browser opens the page that goes on from there.
const (
	searchTime   = 3 * time.Second
	searchBytes  = 256 << 20
	maxUnpacked  = 32 << 20 // the records of a batch
	maxOne       = 4 << 20  // the same, if the page shows only one of them
	parallelRead = 4
)

// scan reads the records of a topic in the order of their timestamps, as far as partitions allow:
// the records of a partition stay in the order of their offsets.
type scan struct {
	*recordReader
	topic   kadm.TopicDetail
	newest  bool // from the newest record back, otherwise on from the oldest
	limit   int  // records that are shown
	time    time.Duration
	keep    int // rows that a partition holds before their turn, limit by default
	match   func(*kgo.Record) bool
	columns []*where.Path

	cursors []*cursor
	lock    sync.Mutex // for what follows
	looked  int64      // records that were compared with the filter
	bytes   int64
	reached time.Time // the timestamp of the last of them
}

// cursor is how far a partition has been read.
type cursor struct {
	partition  int32
	start, end int64 // the offsets that the partition has
	begun      int64 // next when the search began
	next       int64 // all before it, or from it on if the newest come first, has been read
	chunk      int64 // offsets that are read at once
	rows       []row // were read and are not yet shown, in the order in which they are shown
	stable     int64 // an open transaction begins here, unless it is end
	unplaced   bool  // the offsets are not known, and err says why
	err        error
}

// row is a record in the table.
type row struct {
	Partition    int32
	Offset       int64
	Time         time.Time
	Key, Value   content
	Cells        []content // for scan.columns
	Headers      int
	State        fetch.TxnState
	TooLarge     bool // the console does not load the batch of the record
	limit        int  // bytes that such a batch exceeds
	isDeadLetter bool
}

func (c *decoder) row(ctx context.Context, r *kgo.Record) row {
	w := row{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp, Headers: len(r.Headers)}
	w.Key, w.Value = c.decode(ctx, r, inTable)
	if w.Value.Words != "" {
		w.Value = content{Kind: "text", Text: w.Value.Words}
	}
	return w
}

func (c *cursor) done(newest bool) bool {
	return c.err != nil || newest && c.next <= c.start || !newest && c.next >= c.end
}

// resume returns the value of next with which another search gets the rows that this one has not returned.
func (c *cursor) resume(newest bool) int64 {
	switch {
	case len(c.rows) == 0:
		return c.next
	case newest:
		return c.rows[0].Offset + 1
	}
	return c.rows[0].Offset
}

// rest returns the offsets that the search has still to show.
func (c *cursor) rest(newest bool) fetch.Range {
	if newest {
		return fetch.Range{From: c.start, To: c.resume(newest)}
	}
	return fetch.Range{From: c.resume(newest), To: c.end}
}

// run returns the records to show. more reports whether the partitions have others. The caller
// has to report s.unreadable.
func (s *scan) run(ctx context.Context) (rows []row, more bool, err error) {
	limited, cancel := context.WithTimeout(ctx, s.time)
	defer cancel()
	for len(rows) < s.limit {
		s.fill(limited)
		if ctx.Err() != nil {
			return nil, false, ctx.Err()
		}
		stopped := limited.Err() != nil || s.bytes > searchBytes
		if stopped {
			s.step(ctx)
		}
		for len(rows) < s.limit {
			c := s.first(stopped)
			if c == nil {
				break
			}
			rows = append(rows, c.rows[0])
			c.rows = c.rows[1:]
		}
		if stopped || s.finished() {
			break
		}
	}
	for _, c := range s.cursors {
		more = more || len(c.rows) > 0 || !c.done(s.newest)
	}
	return rows, more, nil
}

// unreadable returns the errors of the partitions that could not be read to their end.
func (s *scan) unreadable() (err error) {
	for _, c := range s.cursors {
		err = errors.Join(err, c.err)
	}
	return err
}

// omissions returns a sentence for each partition that could not be read.
func (s *scan) omissions() (all []string) {
	for _, c := range s.cursors {
		if c.err != nil {
			all = append(all, sentence(c.err.Error()))
		}
	}
	return all
}

// step reads one batch if the search has not moved. Large records can take longer than a search
// may, and the next page would begin at the same place again.
func (s *scan) step(ctx context.Context) {
	if slices.ContainsFunc(s.cursors, func(c *cursor) bool { return c.next != c.begun }) {
		return
	}
	for _, c := range s.cursors {
		if !c.done(s.newest) {
			c.chunk = 1
			s.advance(ctx, c)
			return
		}
	}
}

func (s *scan) finished() bool {
	return !slices.ContainsFunc(s.cursors, func(c *cursor) bool { return len(c.rows) > 0 || !c.done(s.newest) })
}

// first returns the partition with the record that comes next. There is none while a partition has
// to be read to know it, unless the search has stopped.
func (s *scan) first(stopped bool) *cursor {
	var best *cursor
	for _, c := range s.cursors {
		if len(c.rows) == 0 {
			if !stopped && !c.done(s.newest) {
				return nil
			}
			continue
		}
		if best == nil || s.newest && c.rows[0].Time.After(best.rows[0].Time) || !s.newest &&
			c.rows[0].Time.Before(best.rows[0].Time) {
			best = c
		}
	}
	return best
}

// fill reads more of every partition of which nothing is left to show.
func (s *scan) fill(ctx context.Context) {
	var group sync.WaitGroup
	slots := make(chan struct{}, parallelRead)
	for _, c := range s.cursors {
		if len(c.rows) > 0 || c.done(s.newest) || ctx.Err() != nil {
			continue
		}
		slots <- struct{}{}
		group.Go(func() {
			s.advance(ctx, c)
			<-slots
		})
	}
	group.Wait()
}

// chunkTime is how long a chunk may take. A search that ends within a chunk can lose what it has
// read of it.
const chunkTime = 200 * time.Millisecond

// advance reads the next chunk of a partition. The chunks grow, because a filter can leave out most
// records, and compaction can have removed them.
func (s *scan) advance(ctx context.Context, c *cursor) {
	begun := time.Now()
	defer func() {
		if time.Since(begun) > chunkTime {
			c.chunk = max(c.chunk/4, 1)
		}
	}()
	from := c.next
	to := min(c.next+c.chunk, c.end)
	if s.newest {
		from = max(c.next-c.chunk, c.start)
		to = c.next
	}
	c.chunk = min(2*c.chunk, 20000)
	var found []row
	// A batch can begin before the chunk or end after it. All its records are searched, so that the
	// console decompresses it only once.
	offset, begin := from, from
	end, looked, keep := c.end, 0, cmp.Or(s.keep, s.limit)
	if s.newest {
		begin, end = c.start, to
	}
	for offset < to {
		records, next, err := s.fetch(ctx, s.topic, c.partition,
			span{begin: begin, from: offset, to: to, end: end}, maxUnpacked)
		if ctx.Err() != nil {
			break
		}
		if large := (*tooLarge)(nil); errors.As(err, &large) {
			large.measure(ctx, s, c.partition, offset)
			w := large.row(c.partition, begin)
			w.Cells = make([]content, len(s.columns))
			found, from, next = append(found, w), min(from, w.Offset), max(offset+1, min(large.batch.NextOffset(), to))
		} else if err != nil && !s.newest && offset > from {
			break // the next chunk begins here and fails, after the records before it
		} else if err != nil {
			c.err = fmt.Errorf("partition %d, offset %d: %w", c.partition, offset, err)
			return
		}
		if len(records) > 0 {
			from = min(from, records[0].Offset)
		}
		found = s.pick(ctx, records, found, keep)
		looked += len(records)
		begin = next
		offset = next
		if !s.newest && len(found) >= keep {
			break
		}
	}
	switch {
	case !s.newest:
		c.next = offset
		c.rows = found
		if len(found) > keep {
			c.rows = found[:keep]
			c.next = found[keep].Offset
		}
	case offset < to:
		// The chunk was not read to its end. It is read again when the search goes on.
		s.lock.Lock()
		s.looked -= int64(looked)
		s.lock.Unlock()
	default:
		c.keepNewest(found, from, keep)
	}
}

// keepNewest keeps the last rows of a chunk that begins at the offset from, in reverse order.
func (c *cursor) keepNewest(found []row, from int64, limit int) {
	c.next = from
	if cut := len(found) - limit; cut > 0 {
		found = found[cut:]
		c.next = found[0].Offset
	}
	slices.Reverse(found)
	c.rows = found
}

// pick appends the records that the filter lets through. If they are more than keep, it
// appends one more than that, so that the caller notices.
func (s *scan) pick(ctx context.Context, records []fetch.Record, found []row, keep int) []row {
	bytes := int64(0)
	fit := make([]fetch.Record, 0, len(records))
	for _, r := range records {
		bytes += int64(len(r.Key) + len(r.Value))
		if s.match == nil || s.match(r.Record) {
			fit = append(fit, r)
		}
	}
	if more := len(fit) - keep - 1; more > 0 && s.newest {
		fit = fit[more:]
	} else if more > 0 {
		fit = fit[:keep+1]
	}
	found = slices.Grow(found, len(fit))
	for _, r := range fit {
		w := s.row(ctx, r.Record)
		w.State = r.State
		_, w.isDeadLetter = redrive.Origin(r.Headers)
		if len(s.columns) > 0 {
			fields, _ := s.fields(ctx, r.Record, true, true) // the row has the problem
			w.Cells = cells(s.columns, fields)
		}
		found = append(found, w)
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	s.looked += int64(len(records))
	s.bytes += bytes
	if len(records) > 0 {
		if t := records[0].Timestamp; s.reached.IsZero() || t.Before(s.reached) == s.newest {
			s.reached = t
		}
	}
	return found
}

// tooLarge is a batch that the console does not load.
type tooLarge struct {
	error
	most  int          // bytes that it would load
	batch record.Batch // the header, after measure
	time  time.Time    // of the newest record
	state fetch.TxnState
}

// measure reads the header of the batch, which has the record at an offset.
func (t *tooLarge) measure(ctx context.Context, s *scan, partition int32, offset int64) {
	t.batch = make(record.Batch, record.HeaderSize)
	t.batch.SetBaseOffset(offset)
	// Without the header, the search goes on from the next offset.
	_ = s.visit(ctx, s.topic, partition, offset, func(s *stream) error {
		t.batch, t.time, t.state = s.batch, time.UnixMilli(s.batch.MaxTimestamp()), s.state
		return nil
	})
}

// row stands for the records of the batch from begin on.
func (t *tooLarge) row(partition int32, begin int64) row {
	text := "more than " + size(t.most)
	if t.batch.Codec() == record.Uncompressed && t.batch.Size() > t.most {
		text = size(t.batch.Size())
	}
	if n := t.batch.Count(); n > 1 {
		text = plural(n, "record") + " in a batch of " + text + ", which the console does not load."
	} else {
		text = "A record of " + text + ". Open it to see how it begins."
	}
	return row{Partition: partition, Offset: max(begin, t.batch.BaseOffset()), Time: t.time, TooLarge: true,
		limit: t.most, State: t.state, Value: content{Kind: "too large", Text: text}}
}
