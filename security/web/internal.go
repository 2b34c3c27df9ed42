package web

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"weir/internal/net/socket"
	"weir/internal/report/audit"
)

type callerKey struct{}

// InternalCaller returns the caller of a request that ServeCaller has received, and otherwise nil.
func InternalCaller(r *http.Request) *Caller {
	c, _ := r.Context().Value(callerKey{}).(*Caller)
	return c
}

// ServeCaller serves a connection from another service, which has authenticated the caller. It returns
// immediately.
func (s *Server) ServeCaller(nc net.Conn, c *Caller) {
	server := &http.Server{
		Handler: openMemory(s.log).Serve(s.pages),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(audit.WithVia(ctx, c.Credentials.Service), callerKey{}, c)
		},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: bodyTimeout,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	server.SetKeepAlivesEnabled(false)
	_ = server.Serve(&oneConnection{Conn: socket.From(nc, c.Address)}) // always net.ErrClosed
}

// Transport sends requests to the server's pages in memory, as a caller. Their URLs must begin with
// http://, and can have any host.
func (s *Server) Transport(c *Caller) http.RoundTripper {
	return &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := socket.Pipe()
		s.ServeCaller(far, c)
		return near, nil
	}}
}

// oneConnection is a listener that has one connection, which outlasts it.
type oneConnection struct {
	net.Conn
	isAccepted bool
}

func (l *oneConnection) Accept() (net.Conn, error) {
	if l.isAccepted {
		return nil, net.ErrClosed
	}
	l.isAccepted = true
	return l.Conn, nil
}

func (l *oneConnection) Close() error   { return nil }
func (l *oneConnection) Addr() net.Addr { return l.LocalAddr() }
