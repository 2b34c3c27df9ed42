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
//
// Requests and responses of any size are streamed. The proxy holds one in memory only for a filter, or if all
// brokers share one address. A recording disables zero-copy forwarding. Fetch responses above 64 KiB have no
// leader hints, so clients refresh their metadata instead.
//
// With one address, a Fetch that spans brokers gets no fetch session. A connection returns the groups,
// transactions and log directories of all brokers, unless its client says which broker it wants (KIP-1242) or
// is shown a single one (one_broker.go).
//
// During the first half of a graceful shutdown, clients are served but /readyz fails. During the second half,
// connections close one by one. The proxy waits up to the drain time for the acknowledgements of share
// consumers. Without a drain time, it waits ten seconds for them at an idle timeout or a maximum lifetime,
// and not at all at a shutdown.
//
// With routes, a subscription that the home's brokers would assign, or an ACL, gets INVALID_REQUEST for a
// topic of another cluster, and a transaction gets POLICY_VIOLATION. The second of two topics with the same
// id gets INVALID_TOPIC_EXCEPTION.
//
// The layer has the proxy, its filters, its configuration file and its recordings. It may import client,
// schema, security, config, wal/vfs, protocol and internal.
package proxy
