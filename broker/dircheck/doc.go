// Package dircheck verifies the data directories of a stopped broker, and gives up damaged records.
// It is the work of weir check. Packages wal and raft verify their own files; this package finds
// them, locks the directory, and combines the results. Start with Check.
package dircheck
