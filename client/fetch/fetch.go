package fetch

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/protocol/record"
)

// remainder is the batches of a response for which a Fetch has had no memory.
type remainder struct {
	span  Span // that continues with them
	chunk Chunk
}

// Fetch reads the first records of a span that is not empty and is within the partition's bounds.
// Unless there is an error, Next is greater than From. The caller may keep the records.
func (r *Reader) Fetch(ctx context.Context, s Span) Chunk {
	var c Chunk
	if kept := r.remainder.Swap(nil); kept != nil && kept.span == s {
		c = kept.chunk
	} else {
		c = r.fetchBatches(ctx, s)
	}
	if rest := r.decode(&c, s); len(rest.runs) > 0 {
		s.Begin, s.From = c.Next, c.Next
		r.remainder.Store(&remainder{s, rest})
	}
	return c
}

// FetchEach is one attempt of Fetch for several partitions of a leader. A span without an error may not have advanced.
func (r *Reader) FetchEach(ctx context.Context, leader int32, spans []Span, visit func(Span, Chunk)) {
	chunks, _ := r.fetchOnce(ctx, leader, spans, r.Isolation != ReadUncommitted, 0)
	for i, c := range chunks {
		r.decode(&c, spans[i])
		visit(spans[i], c)
	}
}

// fetchBatches is Fetch without decoding.
func (r *Reader) fetchBatches(ctx context.Context, s Span) Chunk {
	for failures := 0; ; {
		c := r.fetch(ctx, r.Leader(s.Partition), []Span{s}, 0)[0]
		switch {
		case c.Err == nil && c.Next > s.From:
			return c
		case c.Err == nil && s.From >= r.limit(&c):
			c.Err = kerr.OffsetOutOfRange // the log was truncated
			return c
		case c.Err == nil: // throttled
		case !IsRetriable(c.Err) || failures == 2:
			return c
		default:
			failures++
			r.refresh(ctx)
		}
		if !pause(ctx) {
			c.Err = cmp.Or(c.Err, ctx.Err())
			return c
		}
	}
}

// recordOverhead is the memory that a decoded record needs beside its data.
const recordOverhead = 200

// decode turns a chunk's batches into its Records, until they have used up their memory, but at least one batch.
// It returns the chunk with the other batches.
func (r *Reader) decode(c *Chunk, s Span) (rest Chunk) {
	rest, c.runs = *c, nil
	decompress := r.Decompress
	if decompress == nil {
		var buffer scratch
		decompress = func(b record.Batch) ([]byte, error) {
			body, err := buffer.decompress(b)
			return keep(nil, body), err
		}
	}
	for memory := r.memory.response(); len(rest.runs) > 0; rest.runs = rest.runs[1:] {
		for at := newCursor(rest.runs[0], s.End); len(at.rest) > 0; {
			rest.runs[0].data, rest.runs[0].begin = at.rest, at.begin
			next := max(record.Batch(at.rest).BaseOffset(), at.begin)
			if memory <= 0 && next > s.From {
				c.Next = next
				return rest
			}
			err := at.open(decompress)
			memory -= at.Unread() + recordOverhead*int(at.batch.Count())
			if err == nil {
				err = r.appendRecords(c, &at, rest.runs[0].state)
			}
			if err != nil { // the next Fetch fails, after the intact records
				if c.Next = at.begin; c.Next <= s.From {
					c.Records, c.Next, c.Err = nil, s.From, err
				}
				return Chunk{}
			}
		}
	}
	return Chunk{}
}

// appendRecords adds the rest of a cursor's open batch to a chunk.
func (r *Reader) appendRecords(c *Chunk, at *cursor, state TxnState) error {
	const minRecordSize = 7 // the count in a header can lie
	all := make([]kgo.Record, 0, max(0, min(int(at.batch.Count()), at.Unread()/minRecordSize)))
	c.Records = slices.Grow(c.Records, cap(all))
	current := kgo.Record{Topic: r.name, Partition: c.Partition}
	for {
		if ok, err := at.next(); !ok {
			return err
		}
		at.copyTo(&current)
		all = append(all, current)
		kept := &all[len(all)-1]
		kept.Headers = append([]kgo.RecordHeader(nil), current.Headers...)
		c.Records = append(c.Records, Record{kept, state})
	}
}
