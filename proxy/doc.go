// Package proxy implements a Kafka proxy. Clients see only the proxy's addresses: the proxy
// forwards frames, rewrites the broker addresses in responses, and runs filters (package filter) on
// requests and responses.
//
// The proxy stores nothing and knows only the Kafka protocol, not the internals of a broker. Start
// reading at proxy.go (listeners, start and shutdown), then request.go (what happens to a request).
// A forwarder, declared in conn.go, carries requests to brokers and responses back: direct.go if
// clients connect to each broker, and router.go if all brokers share one address. If topics live in
// several clusters, routes_router.go has a router for each of them. source.go forwards bytes
// without copying them, and addresses.go rewrites responses. topology.go owns what is known of the
// upstream's brokers. switch.go moves clients to another upstream cluster, and lifetimes.go ends
// connections between two requests. budget.go and connection_budget.go divide the process's memory
// and descriptors.
package proxy
