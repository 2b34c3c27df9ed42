package broker

import (
	"net"

	"weir/internal/net/socket"
)

// pinnedPorts has the ports that a node got when it asked for free ones, in order. Only one start at
// a time uses it.
type pinnedPorts struct{ ports []string }

// listen returns a function for one start, which replaces port 0 with the port of the previous start
// if that is still free. next may be nil.
func (p *pinnedPorts) listen(next socket.ListenFunc) socket.ListenFunc {
	if next == nil {
		next = socket.Listen
	}
	i := -1
	return func(network, address string) (l net.Listener, err error) {
		host, port, _ := net.SplitHostPort(address) // next reports the error
		if port != "0" {
			return next(network, address)
		}
		if i++; i == len(p.ports) {
			p.ports = append(p.ports, port)
		}
		if l, err = next(network, net.JoinHostPort(host, p.ports[i])); err != nil {
			l, err = next(network, address) // the supervisor reports the changed port
		}
		if err == nil {
			_, p.ports[i], _ = net.SplitHostPort(l.Addr().String())
		}
		return l, err
	}
}
