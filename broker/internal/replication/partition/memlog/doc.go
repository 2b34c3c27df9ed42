// Package memlog is a partition's log in memory, for tests and simulations. It tracks which records
// are synced, so that it can lose the others like a machine that crashes. It can also fail on
// request.
//
// It implements partition.Log and other methods of wal.Log, with the same rules. A Log is not safe
// for concurrent use. Start reading at log.go.
package memlog
