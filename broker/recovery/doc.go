// Package recovery decides how a cluster continues after its metadata has gone back in time: after a restore, a
// lost quorum, or damage (decision 0035).
//
// inventory.go asks the nodes what they have, history.go chooses the metadata, logs.go chooses the logs, and
// plan.go turns that into an Order for each stopped node. automatic.go decides whether an emptied voter may do that
// without a command.
package recovery
