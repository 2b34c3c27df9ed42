package web

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"

	"weir/internal/report/audit"
)

// Audited returns a handler that logs e as a denial if next responds with status 403, and otherwise as
// a change if isChange. It is for requests that no broker logs with their caller. If the path has a secret,
// e.Request must describe the request without it.
func Audited(log *audit.Log, e audit.Event, isChange bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := &statusWriter{w, http.StatusOK}
		request := audit.Request{Details: []string{e.Detail}}
		next.ServeHTTP(out, r.WithContext(audit.WithRequest(r.Context(), &request)))
		e, record := e, log.Change
		e.Address, e.Service, e.Request = r.RemoteAddr, e.Listener, cmp.Or(e.Request, audit.RequestLine(r))
		e.Topic = topicIn(r.URL.Path)
		switch {
		case out.status == http.StatusForbidden:
			record = log.Denied
		case !isChange || request.OnlyValidates:
			return
		case out.status >= http.StatusInternalServerError:
			e.Result, e.Reason = audit.Unknown, http.StatusText(out.status)
		case out.status >= http.StatusMultipleChoices:
			e.Result, e.Reason = audit.Failed, http.StatusText(out.status)
		}
		for _, e.Detail = range request.Details {
			record(e)
		}
	})
}

// topicIn returns the topic in a path of the REST proxy, or "".
func topicIn(path string) string {
	parts := strings.Split(path, "/")
	if len(parts) > 4 && parts[1] == "v3" { // /v3/clusters/ID/...
		parts = parts[3:]
	}
	if len(parts) > 2 && parts[1] == "topics" {
		return parts[2]
	}
	return ""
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

// auditHandshake logs a closed connection whose TLS handshake has rejected the client's certificate.
func auditHandshake(log *audit.Log, closed net.Conn) {
	secured, ok := closed.(*tls.Conn)
	if !ok {
		return
	}
	err := secured.Handshake() // only repeats its result
	if errors.As(err, new(*tls.CertificateVerificationError)) || err != nil && strings.Contains(err.Error(), "didn't provide a certificate") {
		log.AuthenticationFailed(audit.Event{Address: closed.RemoteAddr().String(),
			Listener: "https://" + closed.LocalAddr().String(), Reason: err.Error()})
	}
}
