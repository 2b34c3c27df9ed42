package replica

import (
	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
	"weir/wal"
)

// Store is a log directory: a *wal.Dir, or one in memory in tests. It is safe for concurrent use.
type Store interface {
	// Log returns the log with the given name. It returns the same Log until Remove is called.
	// Nothing is written to the directory before the first Append.
	Log(name string) (Log, error)
	// Names returns the names of all existing logs, whether opened or not.
	Names() ([]string, error)
	// Size returns the size of a log in bytes, without loading it.
	Size(name string) (int64, error)
	// Rename syncs and closes a log, and gives it a new, unused name. Nobody may change the log
	// during the call.
	Rename(from, to string) error
	// Remove deletes a log. It does nothing if the log does not exist.
	Remove(name string) error
	// SetAside takes an unused log out of the store, keeps its files, and returns their path.
	SetAside(name string) (path string, err error)
	// Strays returns the logs that were set aside and that the operator has not removed.
	Strays() ([]wal.Stray, error)
	// Room returns the size of the file system and the bytes that can still be written to it.
	Room() (total, usable int64, err error)
	// Checkpoint saves the hints of all logs that have changed.
	Checkpoint() error
	// Close syncs and closes all logs.
	Close() error
}

// Log is the log of one partition: a *wal.Log, or one in memory in tests. The methods that
// partition.Log does not have are safe for concurrent use.
type Log interface {
	partition.Log
	// Load opens the log. It must be called before any other method.
	Load() error
	// Damage returns the offsets that are known to be unreadable, in order.
	Damage() []wal.Damage
	// BeginAt lets an empty log begin at an offset. A restart may forget this until the first
	// Append.
	BeginAt(offset int64) error
	// SetHint stores a small value, which the next Checkpoint saves. Hint returns it, also after a
	// restart.
	SetHint(key string, value int64)
	Hint(key string) (value int64, ok bool)
	// Read appends whole batches to dst, beginning with the batch that contains from and ending
	// below limit. It reads at most maxBytes, except that the first batch may be larger if
	// atLeastOne is set.
	Read(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) error
	// ReadRecords is like Read but omits batches that compaction has emptied. It returns their
	// size.
	ReadRecords(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) (skipped int,
		err error)
	// Bytes estimates the number of bytes from offset from to limit, without I/O where possible.
	Bytes(from, limit int64) int64
	// SeekTimestamp returns the base offset of the first batch below limit whose maximum timestamp
	// is at least ms. ok is false if there is no such batch.
	SeekTimestamp(ms, limit int64) (offset int64, ok bool, err error)
	// MaxTimestamp returns the largest timestamp and the last offset of its batch, or -1 and -1 if
	// the log is empty.
	MaxTimestamp() (ms, offset int64)
	// Aborted appends to dst the aborted transactions that may have records in a range of the log.
	// The range begins at from, ends below limit and contains the given number of bytes.
	Aborted(dst []record.AbortedTxn, from, limit int64, bytes int) ([]record.AbortedTxn, error)
	// Size returns the size of the log on disk, in bytes.
	Size() int64
	// Sync syncs the log at least up to the offset upTo.
	Sync(upTo int64) error
	// SetPolicy sets the rules for starting a new segment.
	SetPolicy(p wal.Policy)
	// Retain deletes whole segments from the start of the log, as r allows. It reports whether the
	// log start offset has moved.
	Retain(r wal.Retention) (removed bool, err error)
	// Dirty returns how much of the log needs compaction.
	Dirty(b wal.CleanBounds) (wal.Dirty, error)
	// Clean compacts the log once, using the memory of c.
	Clean(c *wal.Cleaner, o wal.Cleaning) (wal.CleanStats, error)
}
