package proxyrun

import (
	"log/slog"
	"net"
	"net/http"

	"weir/security/web"
)

// statusPages serves the status pages of a proxy. A new configuration can move them to another
// address.
type statusPages struct {
	log     *slog.Logger
	handler http.Handler
	listen  func(network, addr string) (net.Listener, error) // nil stands for net.Listen
	addr    string
	server  *web.Server // nil while the pages are not served
}

// serveAt serves the pages at addr, or stops serving them if addr is "". After an error, the pages
// stay at their old address.
func (p *statusPages) serveAt(addr string) error {
	if addr == p.addr {
		return nil
	}
	var server *web.Server
	if addr != "" {
		var err error
		c := web.Config{Name: "the status endpoints", Addresses: []string{addr}, AnyHost: true, Listen: p.listen,
			Log: p.log}
		if server, err = web.Start(c, []web.Page{{Pattern: "/", Handler: p.handler, Always: true}}); err != nil {
			return err
		}
		p.log.Info("serving the status endpoints", "at", server.URLs()[0]+"/metrics")
	}
	p.close()
	p.addr, p.server = addr, server
	return nil
}

func (p *statusPages) close() { p.server.Close() }

// sockets returns the listening sockets.
func (p *statusPages) sockets() []net.Listener {
	if p == nil {
		return nil
	}
	return p.server.Sockets()
}
