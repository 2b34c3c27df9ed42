// Package rpc lets the nodes of a cluster call each other. Calls identifies this node to other
// nodes, opens streams to them, and sends and answers calls on these streams.
//
// A call is a request with one response, such as "admit me to the cluster" or "decide this
// request". The package does not interpret calls: other packages register a Handler for each Kind.
// Streams and their handshake come from membership/stream. Requests of Kafka's own protocol between
// brokers, such as a follower's Fetch, go through internal/net/peer instead.
//
// Start with Calls.
package rpc
