package console

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/fetch"
	"weir/internal/net/httpmemory"
	"weir/protocol/record"
)

const (
	savingFiles = 2               // that are written or counted for one user at the same time
	savingBytes = 24 << 20        // of lines that wait for their turn
	savingStall = 5 * time.Minute // for a client that does not read
	savingPiece = 64 << 10        // bytes that are sent together
)

var errTooManySweeps = &failure{http.StatusServiceUnavailable,
	"Too many downloads and counts are in progress. Try again when one has ended."}

// saveRecords sends the committed records of all pages of a search, as a file with a line of JSON for each.
// The file is complete, or the response fails.
func (s *Console) saveRecords(k *cluster, w http.ResponseWriter, r *http.Request) {
	var why string
	end := s.downloads.begin(k.caller.User, r)
	defer func() { end(why) }()
	if !s.saving.take(k.caller.User) {
		s.render(w, k, failed(errTooManySweeps))
		return
	}
	defer s.saving.release(k.caller.User)
	ctx, stop := s.watch(k, w, r, k.mayRead(r))
	defer stop()
	out := newFileResponse(ctx, w, r.PathValue("topic"), s.searchTime)
	err := s.writeFile(ctx, k, r, out)
	if err = cmp.Or(revocation(ctx), namePermission(r, err)); err == nil {
		return
	}
	if u, ok := errors.AsType[*unreadableRecord](err); ok {
		err = &failure{http.StatusBadGateway, "A record is unreadable, so the file would be incomplete. " +
			sentence(u.Error()) + " To save the others, choose “skip unreadable records” on the topic's page."}
	}
	if !out.hasBegun {
		s.render(w, k, failed(err))
		return
	}
	if why = fmt.Sprint(failed(err).Data); r.Context().Err() != nil && revocation(ctx) == nil {
		why = "It was canceled, or the connection was lost."
	}
	s.config.Log.Warn("a download of records is incomplete", "topic", out.topic, "error", err)
	out.abort(r, err)
}

func (s *Console) writeFile(ctx context.Context, k *cluster, r *http.Request, out *fileResponse) error {
	work, err := k.records.newSweep(ctx, r, true)
	if err != nil {
		return err
	}
	if err := work.unreadable(); err != nil {
		return err
	}
	if err := work.awaitTransactions(ctx); err != nil {
		return err
	}
	m := newFileMerge(work, out, r.URL.Query().Get("unreadable") == "skip")
	if len(m.queue) > 1 {
		// The nth concurrent file gets an nth, so that all together leave about half the budget to other requests.
		memory := httpmemory.Scale(savingBytes) / s.saving.running()
		if err := httpmemory.FromContext(ctx).Reserve(ctx, memory); err != nil {
			return err
		}
		m.share = memory / len(m.queue)
	}
	if err := m.run(ctx); err != nil {
		return err
	}
	return out.flush()
}

// awaitTransactions waits for the transactions that are open in the offsets of a file. It fails if one of them
// still hides a committed transaction's records that the file should have.
func (s *sweep) awaitTransactions(ctx context.Context) error {
	bounds, from := map[int32]fetch.Bounds{}, map[int32]int64{}
	for _, c := range s.cursors {
		if rest := c.rest(s.newest); rest.From < rest.To {
			bounds[c.partition], from[c.partition] = fetch.Bounds{Stable: c.stable, End: rest.To}, rest.From
		}
	}
	reader := fetch.NewReader(s.Client, s.topic, fetch.ReadCommitted)
	reader.AwaitStable(ctx, bounds, time.Now().Add(fetch.StableWait))
	for partition, b := range bounds {
		hidden, err := s.findHidden(ctx, reader, partition, b, from[partition])
		hides := "hides"
		switch {
		case errors.Is(err, record.ErrTooLarge), errors.Is(err, fetch.ErrResponseTooLarge):
			hides = "may hide"
		case err != nil:
			return err
		case hidden == nil:
			continue
		}
		return &failure{http.StatusConflict, fmt.Sprintf("The file would be incomplete: an open transaction at offset %d "+
			"of partition %d %s committed records. Try again after it has ended.", b.Stable, partition, hides)}
	}
	return nil
}

// findHidden is fetch.Reader.FindHidden within the console's memory.
func (s *sweep) findHidden(
	ctx context.Context, reader *fetch.Reader, partition int32, b fetch.Bounds, from int64,
) (*kgo.Record, error) {
	select {
	case s.reads <- struct{}{}:
		defer func() { <-s.reads }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	reader.Decompress = newUnpacker(ctx, maxUnpacked).decompress
	return reader.FindHidden(ctx, partition, b, from, func(r *kgo.Record) bool {
		if !r.Attrs.IsTransactional() { // the sweep gets it anyway
			return false
		}
		matches, err := s.matches(r)
		return matches || err != nil
	})
}

// fileResponse sends a file. It holds back the beginning, so that an early failure is a page with the reason.
type fileResponse struct {
	lines    *bufio.Writer
	ctx      context.Context
	w        http.ResponseWriter
	topic    string
	patience time.Duration // for which lines are held back
	flushed  time.Time
	hasBegun bool
}

func newFileResponse(ctx context.Context, w http.ResponseWriter, topic string, patience time.Duration) *fileResponse {
	f := &fileResponse{ctx: ctx, w: w, topic: topic, patience: patience, flushed: time.Now()}
	f.lines = bufio.NewWriterSize(f, savingPiece)
	return f
}

// Write implements io.Writer for f.lines.
func (f *fileResponse) Write(p []byte) (int, error) {
	if err := revocation(f.ctx); err != nil {
		return 0, err
	}
	if !f.hasBegun {
		f.hasBegun = true
		f.w.Header().Set("Content-Type", "application/x-ndjson")
		f.w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s.jsonl"`, f.topic))
	}
	// It fails only without a connection. The server clears it after the response.
	_ = http.NewResponseController(f.w).SetWriteDeadline(time.Now().Add(savingStall))
	return f.w.Write(p)
}

// flush sends the headers and all lines so far.
func (f *fileResponse) flush() error {
	f.flushed = time.Now()
	if _, err := f.Write(nil); err != nil {
		return err
	}
	if err := f.lines.Flush(); err != nil {
		return err
	}
	return http.NewResponseController(f.w).Flush()
}

// flushIfDue shows a client and its proxies that a search with few matches progresses.
func (f *fileResponse) flushIfDue() error {
	if time.Since(f.flushed) < f.patience {
		return nil
	}
	return f.flush()
}

// abort ends a file that has begun, without its last chunk, so that browsers and curl report a failure.
// What they have saved ends with the reason, which is not JSON, so that no import accepts it.
func (f *fileResponse) abort(r *http.Request, why error) {
	// The connection is closed whether or not these work.
	_, _ = io.WriteString(f.lines, "This file is incomplete. "+sentence(why.Error()))
	_ = f.flush()
	if !r.ProtoAtLeast(1, 1) {
		resetConnection(f.w)
	}
	panic(http.ErrAbortHandler)
}

// resetConnection reports a failure over HTTP/1.0, which nginx may use towards the console. That version has no
// chunks, so an orderly close would say that the response is complete.
func resetConnection(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails if the connection has ended
	}
	conn.Close()
}
