package web

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
)

type outcomeKey struct{}

// Observed returns a handler that reports the status of each response of next, and the message of an error, before the
// client can see them.
func Observed(next http.Handler, report func(r *http.Request, status int, message string)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := &outcomeWriter{statusWriter: statusWriter{w, http.StatusOK}}
		out.report = func(status int, message string) { report(r, status, message) }
		next.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), outcomeKey{}, out)))
		out.finish(nil)
	})
}

// PartFailed reports an error that the status of the response does not show, such as that of one record.
func PartFailed(ctx context.Context, status int, message string) {
	if out, ok := ctx.Value(outcomeKey{}).(*outcomeWriter); ok {
		out.isReported.Store(true)
		out.report(status, message)
	}
}

type outcomeWriter struct {
	statusWriter
	report     func(status int, message string)
	isReported atomic.Bool
}

func (w *outcomeWriter) Write(b []byte) (int, error) {
	w.finish(b)
	return w.statusWriter.Write(b)
}

// finish takes the beginning of the body. The services write an error with a single call.
func (w *outcomeWriter) finish(body []byte) {
	if w.isReported.Swap(true) {
		return
	}
	var e struct{ Message string }
	if w.status >= http.StatusBadRequest {
		_ = json.Unmarshal(body, &e) // the status text stands in for another body
	}
	w.report(w.status, cmp.Or(e.Message, http.StatusText(w.status)))
}
