package broker

import (
	"context"
	"net"
	"strconv"

	"weir/broker/internal/node"
	"weir/broker/internal/request/server"
)

// Local is what other servers in the process of a broker need from it, such as connections
// that need no user.
type Local struct{ broker *Broker }

// NewLocal returns the Local of a broker.
func NewLocal(b *Broker) *Local { return &Local{b} }

// Origin returns a number that changes when the broker sets its data aside and joins another cluster
// (lost.data.policy), even one with the same cluster id. What was read from the broker is then obsolete.
func (l *Local) Origin() uint64 { return node.Of(l.broker).Raft().Image().Origin().ID }

// interBroker returns the listener that other brokers connect to, or nil if this node is not a
// broker.
func (l *Local) interBroker() *server.Listener {
	for _, own := range node.Of(l.broker).Listeners() {
		if own.Endpoint.InterBroker {
			return own
		}
	}
	return nil
}

// Address returns where other brokers reach this one, as host:port. It is "" if this node is not a
// broker.
func (l *Local) Address() string {
	own := l.interBroker()
	if own == nil {
		return ""
	}
	return net.JoinHostPort(own.Endpoint.AdvertisedHost,
		strconv.Itoa(int(own.Endpoint.AdvertisedPort)))
}

// Dial connects to any broker of the cluster as this node does: on the listener between brokers,
// and with the login of the node. It reaches this broker itself where it listens, because the
// advertised address may be for other machines only.
func (l *Local) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dial := func(ctx context.Context, network, to string) (net.Conn, error) {
		if to == l.Address() {
			to = reachable(l.interBroker().Addr())
		}
		return node.Of(l.broker).Config().Dial(ctx, network, to)
	}
	return node.Of(l.broker).Logins().Brokers(dial)(ctx, network, address)
}

// reachable returns an address for connections to a socket that may listen on all interfaces. Such
// a socket also accepts IPv4, and containers often have no IPv6.
func reachable(bound net.Addr) string {
	tcp, isTCP := bound.(*net.TCPAddr)
	if !isTCP || !tcp.IP.IsUnspecified() {
		return bound.String()
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
}
