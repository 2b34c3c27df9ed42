// Package lineage keeps nodes that have lost their data from replacing their cluster (decision 0038). It tells
// clusters apart by their controller.Origin. Invariants:
//
//  1. Only a response is evidence. A node that is silent or starting may have the metadata.
//  2. A node with the same origin never counts as new, however old its copy is.
//  3. A member of a cluster sends join requests to the nodes that it misses. The receiver decides, and yields only if
//     it is fresh and the cluster is older, so two clusters never yield to each other.
//  4. Any other node leaves only if an operator has given up its directories, or to take data back that it has set aside.
//     One without data starts over if a recovery has excluded it, or if the cluster that has admitted it is gone.
//  5. An empty node that knows of a member neither bootstraps nor votes, until all known members have lost their data too.
//  6. This package changes no file. It ends the node's run with a Rejoin, and the next run sets the data aside.
//
// status.go has the call between nodes. Members run watch.go and verdict.go, and empty nodes awaited.go. Package decision
// decides whether a node joins another cluster: facts.go collects its input, and yield.go carries out its result.
//
// Empty nodes that reach no member of their old cluster within 3 s bootstrap a second cluster. With an
// explicit lost.data.policy=wait, they do so only if all listed voters take part. Such a node later yields to
// the old cluster if its address and node id are unchanged, the policy is not wait, and it is fresh. It is
// fresh if the second cluster has no topics, ACLs or users. It is also fresh if that cluster is less than
// five minutes old, the node has not restarted, and either its directories are expendable or its configs
// identify the old cluster.
//
// lost.data.directories gives up the listed directories, and those that a fresh node has used in their place.
package lineage
