package httproute

import (
	"net/http"
	"strings"
)

// WithErrors returns a handler like mux that calls writeError for unknown paths and methods,
// instead of sending mux's text pages. The headers of such a page, such as Allow and Content-Type,
// are already set when writeError is called.
func WithErrors(mux *Mux, writeError func(http.ResponseWriter, int)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handle, pattern := mux.mux.Handler(r)
		if pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		probe := &statusOnly{header: w.Header(), status: http.StatusNotFound}
		handle.ServeHTTP(probe, r)
		writeError(w, probe.status)
	})
}

// statusOnly is a ResponseWriter that keeps the status and drops the body.
type statusOnly struct {
	header http.Header
	status int
}

func (s *statusOnly) Header() http.Header         { return s.header }
func (s *statusOnly) Write(b []byte) (int, error) { return len(b), nil }
func (s *statusOnly) WriteHeader(status int)      { s.status = status }

// BaseURL returns the address that links in the response to r begin with: the configured one, or
// else the one that the client used.
func BaseURL(configured string, r *http.Request) string {
	switch {
	case configured != "":
		return strings.TrimRight(configured, "/")
	case r.TLS != nil, r.URL.Scheme == "https": // or the client uses TLS to a reverse proxy
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
