package httproute

import (
	"net/http"
	"slices"
)

// Mux is like http.ServeMux, but can list its patterns, so that the access rules of each can be checked.
type Mux struct {
	mux      http.ServeMux
	patterns []string
}

// Handle registers a handler. It must not be called after the first request.
func (m *Mux) Handle(pattern string, h http.Handler) {
	m.patterns = append(m.patterns, pattern)
	m.mux.Handle(pattern, h)
}

// HandleFunc is Handle for a function.
func (m *Mux) HandleFunc(pattern string, h http.HandlerFunc) { m.Handle(pattern, h) }

// ServeHTTP implements http.Handler.
func (m *Mux) ServeHTTP(w http.ResponseWriter, r *http.Request) { m.mux.ServeHTTP(w, r) }

// Router is a handler that lists its patterns.
type Router interface {
	http.Handler
	Routes() []string
}

// Behind returns front, which passes its requests on to m, as a Router.
func (m *Mux) Behind(front http.Handler) Router { return router{front, m} }

type router struct {
	http.Handler
	mux *Mux
}

func (r router) Routes() []string { return slices.Clone(r.mux.patterns) }
