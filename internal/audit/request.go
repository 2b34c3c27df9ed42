package audit

import "context"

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
