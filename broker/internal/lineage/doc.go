// Package lineage finds out whether a node's cluster still exists after other nodes have lost their data, and
// applies lost.data.policy to the node's directories (decision 0038). It tells clusters apart by their
// controller.Origin. Invariants:
//
//  1. Only a response is evidence. A node that is silent, starting, or of an earlier version may have the metadata.
//  2. A node with the same origin never counts as new, however old its copy is.
//  3. A node leaves its cluster if so many of its stored voters respond from new directories that the rest are no
//     majority. They must have a new cluster, or all be empty: while one of them may have the metadata, the empty
//     ones do not bootstrap, and a recovery would keep the records.
//  4. A node also leaves if the active controller of an older cluster has it as a member. The age decides, so two
//     clusters never yield to each other.
//  5. This package changes no file. It ends the node's run with a Departure, and the next run sets the data aside.
//
// Start reading at judge in verdict.go. watch.go collects the evidence with the call in standing.go.
package lineage
