package partition

import "weir/protocol/record"

// Log is the log of one partition. Offsets are Kafka's. Methods that change the log must not be
// called concurrently. Start, End and Synced are safe for concurrent use.
type Log interface {
	// Start returns the log start offset. End returns the log end offset, which is the offset of
	// the next record.
	Start() int64
	End() int64
	// Synced returns the offset up to which the log survives a crash of the machine. Start() <=
	// Synced() <= End().
	Synced() int64
	// Append appends whole batches as one entry. Their offsets and leader epochs must be set, and
	// set.Base must equal End(). Append does not keep a reference to recs. After an error nothing
	// was appended, and End has not moved.
	Append(recs []byte, set record.Set) error
	// Scan calls fn for each batch, from the one that contains the offset from to the end, until fn
	// returns false. fn receives only the header (record.HeaderSize bytes), or the whole of a
	// control batch of up to record.MaxMarker bytes. The bytes are only valid during the call. At
	// unreadable offsets, Scan returns an error whose method Resume() int64 returns their end.
	Scan(from int64, fn func(h record.Batch) bool) error
	// TruncateTo removes all records at and above offset, so that End() == offset. If a batch
	// contains offset, the whole batch is removed, and End() is its base offset.
	TruncateTo(offset int64) error
	// Reset removes all records and continues with an empty log at start.
	Reset(start int64) error
	// SetStart durably moves the log start offset forward, and deletes whole segments below it.
	SetStart(offset int64) error
	// SaveSnapshot saves the state at offset at, with a checksum, and deletes old snapshots.
	// Snapshot returns the newest valid snapshot at or below max; ok is false if there is none.
	// TruncateTo and Reset delete the snapshots above End.
	SaveSnapshot(at int64, state []byte) error
	Snapshot(max int64) (at int64, state []byte, ok bool, err error)
	// AddAborted adds a transaction to the index of aborted transactions. Transactions must be
	// added in the order of their markers; known ones are ignored. TruncateTo and Reset remove
	// entries above End, and entries below Start may be removed at any time. AbortedThrough returns
	// the LastOffset of the newest entry, or -1. The index is complete up to there, but after a
	// crash it may end earlier than the log.
	AddAborted(t record.AbortedTxn)
	AbortedThrough() int64
}
