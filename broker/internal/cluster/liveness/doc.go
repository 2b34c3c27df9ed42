// Package liveness detects which nodes of the cluster are running, and reacts when a node is lost.
//
// It has two sources. First, the Watcher keeps a stream to each node, on which nothing is sent.
// When a process dies, this stream ends within a millisecond. When a host or the network fails, no
// stream ends, but Serf (package membership) detects the failure with its gossip. Before the
// Watcher treats a node as gone, it tries to connect to the node itself.
//
// The active controller then fences the broker of that node. If the node was the active controller,
// the other nodes elect a new one. Start with Watcher.
package liveness
