package rest

import (
	"net/http"
	"strings"

	"weir/internal/audit"
	v3 "weir/rest/v3"
	"weir/web"
)

// audit logs a request if it was denied, or is an administrative change. The brokers' own logs have
// the proxy's address, and may have its shared user.
func (p *Proxy) audit(r *http.Request, who *web.Caller, status int) {
	e := audit.Event{Principal: who.Principal, Address: who.Address, Listener: p.config.Gate.Service,
		Operation: r.Method, Resource: r.URL.Path, Detail: r.URL.RawQuery}
	switch {
	case status == http.StatusForbidden:
		p.config.Audit.Denied(e)
	case strings.HasPrefix(r.URL.Path, "/v3/") && v3.IsAdministrative(r):
		if status >= http.StatusInternalServerError {
			e.Result, e.Reason = audit.Unknown, http.StatusText(status)
		} else if status >= http.StatusMultipleChoices {
			e.Result, e.Reason = audit.Failed, http.StatusText(status)
		}
		p.config.Audit.Change(e)
	}
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController find the connection.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
