// Package raft replicates the controller's records. It runs hashicorp/raft with a log store on
// tidwall/wal, builds the metadata image from committed records, and on the leader runs the
// controller in a single goroutine. Package controller decides everything about metadata.
//
// Start reading at node.go, which starts and stops a Node. The other files form these groups.
//
// # From a request to an image
//
// lead.go runs the controller and proposes its batches. fsm.go merges committed batches into the image,
// and publisher.go passes it to subscribers. deleted.go and moved.go remember what the applied log
// proves about obsolete partition logs. last_known.go has the image before a node hears from a leader.
// change_log.go, features.go and stranded.go log changes and advice.
//
// # Voters and leadership
//
// quorum.go and votes.go read and change the configuration. handover.go moves the leadership to a chosen
// voter. full_disk.go keeps a node without free space from leading.
//
// # The network
//
// transport.go sends requests, and inbound.go checks those that arrive. quiet.go holds back the requests
// of an idle leader.
//
// # Guards around the library
//
// The library is not patched (decision 0030). heartbeats.go keeps heartbeats from changing the term
// concurrently. rejected_writes.go keeps the library's memory equal to the log when the disk is full.
// install.go makes the installation of snapshots safe to repeat. ballots.go lets a growing quorum elect
// a leader (decision 0020). library.go stops the node if the library behaves differently, and logger.go
// filters its messages. witness.go lets tests of whole clusters check Raft's invariants.
//
// # Files
//
// logstore.go stores the entries, stable.go the term and the vote, and spare.go reserves space for those.
// snapshot.go and snapshotfiles.go have the formats of snapshots. durable.go records how much was synced,
// which tells damage from a torn write. All changes go through disk.go, and descriptors.go waits for file
// descriptors.
//
// # Damage
//
// At a start, state.go reads the whole directory without changing it, with scan.go for the log. open.go
// then decides, and repair.go removes torn writes or quarantines damaged metadata. After that, rejoin.go
// keeps the node out of elections until a leader has sent it the metadata again. In a running node,
// scrub.go looks for damage, and heal.go replaces damaged files with a snapshot from memory. check.go and
// offline.go read the directory of a stopped node.
//
// # Restores and lost quorums
//
// history.go stops a follower whose history differs from its leader's, and rollback.go keeps restored
// voters from beginning a second one (decision 0035). For weir cluster recover, recover.go reads and
// replaces a node's copy, and salvage.go joins what is intact in damaged copies.
package raft
