package schemas

import (
	"context"
	"errors"
	"net"
	"net/http"

	"weir/security/web"
	"weir/services/registry"
)

// outcome is the result of a request's authentication.
type outcome struct {
	caller *web.Caller
	err    error
}

type outcomeKey struct{}

// authenticate notes a request's caller. The API responds to a rejection, in its own format.
func (s *Server) authenticate(w http.ResponseWriter, r *http.Request) *http.Request {
	if s.Gate == nil {
		return r
	}
	gate := s.Gate
	if s.Settings.Login.IsOpen(r.URL.Path) {
		gate = s.OpenGate
	}
	who, err := gate.Caller(r)
	if web.IsRejection(err) {
		gate.Challenge(w.Header())
		err = rejected{err}
	}
	return r.WithContext(context.WithValue(r.Context(), outcomeKey{}, outcome{who, err}))
}

// rejected is registry.ErrLogin with another text.
type rejected struct{ error }

func (rejected) Is(target error) bool { return errors.Is(target, registry.ErrLogin) }

// logIn implements registry.Config.LogIn.
func (s *Server) logIn(r *http.Request) (registry.User, error) {
	found, _ := r.Context().Value(outcomeKey{}).(outcome)
	if found.caller == nil {
		return nil, found.err
	}
	user, err := s.Permissions(r.Context(), found.caller)
	return namedUser{user, found.caller.Principal}, err
}

// namedUser is a user whom the audit log can name.
type namedUser struct {
	registry.User
	principal string
}

func (u namedUser) Principal() string { return u.principal }

// toLeader sends a change to the registry that writes: through a relay if that is in another broker,
// and otherwise to its port.
type toLeader struct {
	server *Server
	public http.RoundTripper
}

func (t toLeader) RoundTrip(r *http.Request) (*http.Response, error) {
	var nc net.Conn
	if found, _ := r.Context().Value(outcomeKey{}).(outcome); t.server.Relay != nil {
		nc = t.server.Relay(r.Context(), r.URL.Scheme+"://"+r.URL.Host, found.caller)
	}
	if nc == nil {
		return t.public.RoundTrip(r)
	}
	context.AfterFunc(r.Context(), func() { nc.Close() }) // a canceled transport may never take it
	dial := func(context.Context, string, string) (net.Conn, error) { return nc, nil }
	return (&http.Transport{DisableKeepAlives: true, DialContext: dial, DialTLSContext: dial}).RoundTrip(r)
}
