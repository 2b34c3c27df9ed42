// Package recovery decides how a cluster continues after its metadata has gone back in time: after a restore, a
// lost quorum, or damage (decision 0035).
//
// inventory.go asks the nodes what they have, history.go chooses the metadata, logs.go chooses the logs, and
// plan.go turns that into an Order for each stopped node. automatic.go decides whether an emptied voter may do that
// without a command.
//
// A recovery sets a topic's retention to -1 if it would delete a whole restored partition, or if the topic's
// logs are newer than the metadata and it would delete some of their records. The other configs, including
// cleanup.policy, keep their older values. After a recovery, the other nodes wait for the one that ran it,
// which is the only voter. A copy that becomes a separate cluster never contacts the nodes of its original.
//
// When a topic is adopted, each partition's largest stray log becomes its only replica.
package recovery
