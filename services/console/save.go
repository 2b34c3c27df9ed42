package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/fetch"
	"weir/client/jsonline"
	"weir/internal/net/httpmemory"
	"weir/protocol/record"
	"weir/schema/records"
)

const (
	savedRecords = 10_000          // in a file
	savingTime   = 5 * time.Minute // for a search that finds little
	savingBytes  = 32 << 20        // that are read at once
	savingFiles  = 2               // that are written for one user at the same time
)

// saveRecords sends the records that a page has found, and those of the next pages, as a file with
// a line of JSON for each committed record. If the file cannot be completed, the connection ends, so
// that the browser does not take a part for the whole.
func (s *Console) saveRecords(k *cluster, w http.ResponseWriter, r *http.Request) {
	if !s.saving.take(k.caller.User) {
		s.render(w, k, failed(&failure{http.StatusServiceUnavailable, "Too many downloads are in progress. Try again " +
			"in a minute."}))
		return
	}
	defer s.saving.release(k.caller.User)
	ctx, stop := s.watch(k, w, r, k.mayRead(r))
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, savingTime)
	defer cancel()
	work, err := k.records.searchFor(ctx, r)
	if err == nil {
		err = work.unreadable()
	}
	if err == nil {
		err = work.awaitTransactions(ctx)
	}
	if err != nil {
		s.render(w, k, failed(cmp.Or(revocation(ctx), namePermission(r, err))))
		return
	}
	work.time = savingTime
	work.budget = int64(httpmemory.Scale(savingBytes))
	for _, c := range work.cursors {
		c.chunk = max(c.chunk, int64(savedRecords/len(work.cursors)))
	}
	if work.newest {
		if err := work.turnRound(ctx); err != nil {
			s.render(w, k, failed(cmp.Or(revocation(ctx), namePermission(r, err))))
			return
		}
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s.jsonl"`, work.topic.Topic))
	err = work.writeFile(ctx, revocable{ctx, w})
	if err = cmp.Or(revocation(ctx), err); err != nil {
		s.config.Log.Warn("a download of records is incomplete", "topic", work.topic.Topic, "error", err)
		_ = http.NewResponseController(w).Flush() // the connection is closed either way
		panic(http.ErrAbortHandler)
	}
}

// awaitTransactions waits for the transactions that are open in the offsets of a file. It fails if one of them
// still hides a committed transaction's records that the file should have.
func (s *scan) awaitTransactions(ctx context.Context) error {
	bounds, from := map[int32]fetch.Bounds{}, map[int32]int64{}
	for _, c := range s.cursors {
		if s.newest {
			bounds[c.partition] = fetch.Bounds{Stable: c.stable, End: c.next}
		} else if c.next < c.end {
			bounds[c.partition], from[c.partition] = fetch.Bounds{Stable: c.stable, End: c.end}, c.next
		}
	}
	reader := fetch.NewReader(s.Client, s.topic, fetch.ReadCommitted)
	reader.AwaitStable(ctx, bounds, time.Now().Add(fetch.StableWait))
	for partition, b := range bounds {
		hidden, err := s.findHidden(ctx, reader, partition, b, from[partition])
		if err != nil {
			return err
		}
		if hidden != nil {
			return &failure{http.StatusConflict, fmt.Sprintf("The file would be incomplete: an open transaction at offset %d "+
				"of partition %d hides committed records. Try again after it has ended.", b.Stable, partition)}
		}
	}
	return nil
}

// findHidden is fetch.Reader.FindHidden within the console's memory. A file never has very large batches, so the
// search ends at one.
func (s *scan) findHidden(
	ctx context.Context, reader *fetch.Reader, partition int32, b fetch.Bounds, from int64,
) (*kgo.Record, error) {
	select {
	case s.reads <- struct{}{}:
		defer func() { <-s.reads }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	reader.Decompress = newUnpacker(ctx, maxUnpacked).decompress
	hidden, err := reader.FindHidden(ctx, partition, b, from, func(r *kgo.Record) bool {
		return r.Attrs.IsTransactional() && (s.match == nil || s.match(r)) // the scan gets the others anyway
	})
	if errors.Is(err, record.ErrTooLarge) || errors.Is(err, fetch.ErrResponseTooLarge) {
		return nil, nil
	}
	return hidden, err
}

// incomplete returns why a file would lack records. Unlike a page, it has no place for a warning.
func (s *scan) incomplete() error {
	if outage := s.undecoded.outage.Load(); outage != nil {
		return &failure{http.StatusBadGateway, "Some records cannot be searched. " + sentence(outage.Error())}
	}
	return s.unreadable()
}

// writeFile writes the records that the search finds. It fails if they are incomplete.
func (s *scan) writeFile(ctx context.Context, to io.Writer) error {
	w := bufio.NewWriterSize(to, 32<<10)
	defer w.Flush() // fails only if the browser has gone
	for saved, more := 0, true; more && saved < savedRecords; {
		s.bytes = 0
		var rows []row
		var err error
		if rows, more, err = s.run(ctx); err != nil {
			return err
		}
		for _, row := range rows[:min(len(rows), savedRecords-saved)] {
			if _, err := w.Write(row.encoded); err != nil {
				return nil // the browser has gone
			}
		}
		saved += len(rows)
	}
	return s.incomplete()
}

// turnRound finds the records that a search for the newest ones would save, and lets the search
// begin at the oldest of them. Programs that read the file write the records again in its order,
// and in a compacted topic the last value of a key must stay the last.
func (s *scan) turnRound(ctx context.Context) error {
	encode := s.encode
	s.encode = func(*kgo.Record) []byte { return nil } // only the offsets are needed
	ends, first := map[int32]int64{}, map[int32]int64{}
	for _, c := range s.cursors {
		ends[c.partition] = c.next
	}
	for found, more := 0, true; more && found < savedRecords; {
		s.bytes = 0
		var rows []row
		var err error
		if rows, more, err = s.run(ctx); err != nil {
			return err
		}
		for _, r := range rows[:min(len(rows), savedRecords-found)] {
			first[r.Partition] = r.Offset // each is older than the one before
		}
		found += len(rows)
	}
	for _, c := range s.cursors {
		begin, found := first[c.partition]
		if !found {
			begin = ends[c.partition]
		}
		*c = cursor{partition: c.partition, start: begin, end: ends[c.partition], begun: begin, next: begin,
			chunk: max(ends[c.partition]-begin, 1), err: c.err}
	}
	s.newest = false
	s.encode = encode
	return s.incomplete()
}

// searchFor returns a search for the records that the address of a page or a file asks for.
func (c *recordReader) searchFor(ctx context.Context, r *http.Request) (*scan, error) {
	t, err := c.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	q, err := parseQuery(r.URL.Query(), time.Now())
	if err != nil {
		return nil, err
	}
	work := &scan{recordReader: c, topic: t, newest: q.Order == "newest", limit: pageLength,
		columns: q.columns, hints: q.hints,
		match:  q.filter(ctx, &c.decoder),
		encode: func(r *kgo.Record) []byte { return c.encodeRecord(ctx, r) }}
	work.undecoded = q.undecoded
	_, err = work.place(ctx, &q)
	return work, err
}

// encodeRecord returns a record as weir consume --json writes it. A value with a schema is also
// there in a readable form, as the field decoded.
func (c *decoder) encodeRecord(ctx context.Context, r *kgo.Record) []byte {
	const otherFields = 256
	found, _ := c.codec.Decode(ctx, r, records.Value) // the line has the bytes in any case
	line := make([]byte, 0, otherFields+len(found.JSON)+(len(r.Key)+len(r.Value))*4/3)
	line, _ = jsonline.AppendDownload(line, r, found.JSON) // fails only for invalid JSON
	return line
}
