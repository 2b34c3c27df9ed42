// Package remotelog defines how a broker reads records that are stored outside a partition's log: in
// tiered storage, in another cluster, or in Kafka's segments. Such a partition consists of a remote
// log, which is read-only, and of the local log, which continues it. Start reading at Part.
package remotelog
