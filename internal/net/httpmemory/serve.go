package httpmemory

import (
	"context"
	"net/http"
	"time"
)

// Serve returns a handler that gives each request a lease. The lease ends with the request.
func (b *Budget) Serve(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l := &Lease{budget: b, memory: b.pool.Empty()}
		l.shrunk.L = &l.mu
		defer func() { l.Release(l.held()) }()
		r = r.WithContext(context.WithValue(r.Context(), leaseKey{}, l))
		out := &writer{ResponseWriter: w, lease: l, unread: watchBody(w, r)}
		defer out.clearDeadline()
		next.ServeHTTP(out, r)
		out.unread.drop()
	})
}

const (
	// pieceTime is how long a client may take to read a piece of an answer that holds much memory.
	pieceTime  = 30 * time.Second
	pieceBytes = 64 << 10
)

// writer ends the connection of a client that does not read a large answer. Before the answer, it
// reads what the handler has left of the body.
type writer struct {
	http.ResponseWriter
	lease   *Lease
	unread  *unread
	limited bool // there is a deadline
}

// EnableFullDuplex implements the method that http.ResponseController calls.
func (w *writer) EnableFullDuplex() error {
	w.unread.isAnswered = true
	return http.NewResponseController(w.ResponseWriter).EnableFullDuplex()
}

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	w.unread.drop()
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController find the connection.
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *writer) Write(data []byte) (written int, err error) {
	w.unread.drop()
	w.lease.written.Add(int64(len(data)))
	for w.lease.isLarge() && len(data) > pieceBytes {
		w.extendDeadline()
		n, err := w.ResponseWriter.Write(data[:pieceBytes])
		written += n
		if err != nil {
			return written, err
		}
		data = data[pieceBytes:]
	}
	if w.limited || w.lease.isLarge() {
		w.extendDeadline()
	}
	n, err := w.ResponseWriter.Write(data)
	return written + n, err
}

// extendDeadline fails only for a ResponseWriter without a connection, which needs no deadline.
func (w *writer) extendDeadline() {
	w.limited = true
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(pieceTime))
}

func (w *writer) clearDeadline() {
	if w.limited {
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Time{})
	}
}
