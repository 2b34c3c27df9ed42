// Package node is one run of a broker. It starts the other groups of broker/internal in order, in three
// parts that own their state:
//
//   - storage has the directories and logs. It knows no other part.
//   - cluster has the metadata quorum and the registration. It uses the storage.
//   - serving has the listeners, handlers and coordinators. It uses both.
//
// Only a part's methods set its fields. All parts share a run, whose identity they fill in during the
// start. Calls against this order go through storageHooks and clusterHooks, except that the cluster
// authenticates with the logins of serving. Node itself does what spans the parts: start, stop, reset,
// recovery, health and metrics. So does the source of the node's first state (source.go).
//
// Start reading at Start in start.go.
//
// The group has what concerns a whole run: its fixtures, its restarts and the guard of its directories. It may
// import all other groups of broker/internal except tests.
package node
