// Package bootstrap decides what a node becomes when it starts: a cluster of its own, a founding
// member of a new cluster, or a member of an existing one.
//
// If the settings of an empty node name other nodes, it joins their cluster and does not found a
// cluster of its own. There are two exceptions. Controllers that are listed in
// controller.quorum.voters found their cluster together. Of the addresses in
// controller.quorum.bootstrap.servers, the node with the first one in alphabetical order founds the
// cluster. It does so when most of the listed nodes are running and none of them belongs to a
// cluster. With controller.quorum.bootstrap.require.all or an explicit lost.data.policy=wait, it
// waits for all of them.
//
// Start with Find.
//
// A node without data does not start until DNS has responded about at least one other node (seeds.go). A
// running node uses the last known addresses of a name for which DNS does not respond (internal/net/resolve).
package bootstrap
