// Package lineage keeps nodes that have lost their data from replacing their cluster (decision 0038). It tells
// clusters apart by their controller.Origin. Invariants:
//
//  1. Only a response is evidence. A node that is silent, starting, or of an earlier version may have the metadata.
//  2. A node with the same origin never counts as new, however old its copy is.
//  3. A member of a cluster summons the nodes that it misses. The summoned node decides, and yields only if it is
//     fresh and the cluster is older, so two clusters never yield to each other.
//  4. Any other node leaves only if an operator has given up its directories, or to take data back that it has set aside.
//  5. An empty node that knows of a member neither bootstraps nor votes, until all known members have lost their data too.
//  6. This package changes no file. It ends the node's run with a Departure, and the next run sets the data aside.
//
// standing.go has the call between nodes. Members run watch.go and verdict.go, summoned nodes yield.go, and empty
// nodes awaited.go.
package lineage
