package broker

import (
	"context"
	"iter"

	"weir/broker/internal/node"
	"weir/broker/trace"
	"weir/config"
)

// ClientListener is an address on which the broker serves clients.
type ClientListener struct {
	config.Listener        // with the advertised host and port
	Bound           string // host:port that the broker is bound to
}

// ClientListeners returns the listeners for clients, in the order of the setting listeners.
func (b *Broker) ClientListeners() []ClientListener {
	var all []ClientListener
	for _, l := range node.Of(b).Listeners() {
		if !l.Endpoint.Controller {
			all = append(all, ClientListener{l.Endpoint, l.Addr().String()})
		}
	}
	return all
}

// Trace returns the requests of clients with a client.id, until ctx is done. If the client.id is
// "", it returns the requests of all clients. ok is false if there are too many watchers.
func (b *Broker) Trace(
	ctx context.Context, client string,
) (exchanges iter.Seq[trace.Exchange], ok bool) {
	return b.tap.Watch(ctx, client)
}

// TraceProcess is like [Broker.Trace] for all brokers of the [Cluster] that b belongs to.
func (b *Broker) TraceProcess(
	ctx context.Context, client string,
) (exchanges iter.Seq[trace.Exchange], ok bool) {
	if b.cluster == nil {
		return b.Trace(ctx, client)
	}
	return b.cluster.tap.Watch(ctx, client)
}
