// Package resolve looks up the names of other nodes in the background, so that a DNS server that does not
// respond cannot delay calls to the nodes that can be reached. Invariants:
//
//  1. A name has at most one lookup in progress, which outlasts its callers. So a slow server's response is used.
//  2. Callers wait only during the beginning of a lookup. Calls in a row, and rounds of calls, pay that once.
//  3. After that they get the latest response. A timeout is no response, and replaces none.
//  4. Without any response the name is unknown, which proves nothing about its node: see [Cache.IsKnown].
//
// A response is used only while a newer one is late, so a server that responds promptly decides each call.
//
// Nodes log an unknown name once, and continue without its node after one second. Before empty controllers
// bootstrap a cluster, they wait up to 7 s for the remaining names, because one of those nodes may have the
// metadata.
package resolve
