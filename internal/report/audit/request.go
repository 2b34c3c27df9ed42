package audit

import (
	"context"
	"net/http"
)

// RequestLine returns the text for Event.Request. It omits the query, which can have secrets.
func RequestLine(r *http.Request) string { return r.Method + " " + r.URL.Path }

// Request is what only the handler of an HTTP request knows about its change, from the body.
type Request struct {
	Details       []string // each gets a line
	OnlyValidates bool
}

type requestKey struct{}

// WithRequest returns a context in which Describe sets *r.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// Describe reports a change to whoever audits the request, if anybody does.
func Describe(ctx context.Context, r Request) {
	if to, ok := ctx.Value(requestKey{}).(*Request); ok {
		*to = r
	}
}

// Console is the Service of the web console.
const Console = "console"

type viaKey struct{}

// WithVia returns the context of requests that another service sends for its caller. No client can set it.
func WithVia(ctx context.Context, service string) context.Context {
	return context.WithValue(ctx, viaKey{}, service)
}

// Via returns the service of WithVia, or "".
func Via(ctx context.Context) string {
	service, _ := ctx.Value(viaKey{}).(string)
	return service
}
