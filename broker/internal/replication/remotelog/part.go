package remotelog

import (
	"context"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// Part is the older part of one partition. Its offsets, leader epochs and timestamps are those that
// the records have always had. The methods are safe for concurrent use.
//
// The methods without a context return at once. The broker calls them while it holds the lock of
// the partition. The others may wait for another machine, and return when the context ends. Their
// error can be a protocol.Code, which the client then gets. Other errors are logged, and the client
// gets KAFKA_STORAGE_ERROR. ErrOffsetOutOfRange means that the part does not have the offset, or no
// longer. In that case, Start has already moved.
//
// The interface Tiered has more methods, for tiered storage.
type Part interface {
	// Start returns the offset of the first record. Start moves forward when the place deletes
	// records. It equals End if there are no records, and is -1 while a Tiered does not know it.
	Start() int64
	// End returns the offset after the last record. If the log on this broker is empty, it begins
	// there. If both have a record, clients get that of the log.
	End() int64
	// Epochs returns the leader epochs of the records and the first offset of each, in rising
	// order. The last epochs may be without records. The caller must not change the slice.
	Epochs() []partition.EpochStart
	// Read reads whole batches. The caller releases r.Records, also after an error. Without Records
	// and error, there are no records in the range, or the first batch exceeds MaxBytes and
	// AtLeastOne is not set.
	//
	// If the records are on another machine, and the context ends before they arrive, Read returns
	// the error of the context. The part goes on to fetch them, and keeps them for the next Read:
	// clients repeat their requests. The context may have ended before the call. Read then returns
	// the records that are on this broker, and begins to fetch others.
	Read(ctx context.Context, q *Range, r *Batches) error
	// FindTime returns the first record at or above offset from whose timestamp is at least ms.
	// Its Offset is -1 if there is no such record.
	FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error)
	// FindMaxTime returns the first record that has the largest timestamp. Its Offset is -1 if
	// there are no records.
	FindMaxTime(ctx context.Context) (partition.OffsetResult, error)
	// DeleteTo moves Start forward to offset, for this cluster only, and remembers it. It may write
	// to a local disk.
	DeleteTo(offset int64) error
}

// Range is what Read reads.
type Range struct {
	From  int64 // begin with the batch that contains this offset, or else with the next batch
	Limit int64 // end below this offset
	// MaxBytes limits the size of the records, except that the first batch may be larger if
	// AtLeastOne is set.
	MaxBytes   int
	AtLeastOne bool
	Committed  bool // return the aborted transactions, too
}

// Batches is what Read has read.
type Batches struct {
	Records record.Data
	// Aborted are the aborted transactions with records among Records.
	Aborted []record.AbortedTxn
}

// ErrOffsetOutOfRange is the error for an offset that an older part does not have.
const ErrOffsetOutOfRange = protocol.OffsetOutOfRange

// Tiered is the interface of a Part that gets its records from the log of this partition, as tiered
// storage does. Local retention then deletes only records that the part has.
type Tiered interface {
	Part
	// Load waits until Start, End and Epochs are known.
	Load(ctx context.Context) error
	// Highest returns the highest offset that was ever uploaded, or -1.
	Highest() int64
	// NewestMs returns the largest timestamp of the records, or -1 if there are none.
	NewestMs() int64
	// Expect tells the part that it had the records from start to end, and that no record was newer
	// than newestMs. The broker has noted that before a restart, or knows it from the leader. If
	// the store has fewer records now, Read returns an error for the others.
	Expect(start, end, newestMs int64)
}

// Relister is implemented by a Tiered that can look for the objects that another broker has uploaded.
type Relister interface {
	// Relist waits until End includes these objects, unless the list was read a moment ago.
	Relist(ctx context.Context) error
}

// Stateful is implemented by a Part that knows the state of the partition at earlier offsets.
type Stateful interface {
	// StateAt returns the state at an offset, as partition.PastState encodes it. It is nil if the
	// part does not have it.
	StateAt(ctx context.Context, offset int64) ([]byte, error)
}

// Kept is the interface of a Part that can keep all of its records on this broker, as a branch does
// for compacted topics. A compacted partition then gets a log with all records, so that it can be
// compacted.
type Kept interface {
	Part
	// IsComplete reports whether all records are on this broker, and stay there.
	IsComplete() bool
}

// Continued is the interface of a Part whose producers go on in the log of this broker. Producers
// that repeat a request would otherwise write records twice.
type Continued interface {
	Part
	// EndState returns the state at End, as partition.PastState encodes it, or nil if there were no
	// producers. Transactions may be open. The broker calls it while it holds the lock of the
	// partition.
	EndState() ([]byte, error)
}

// Copied is the interface of a Part whose records the broker copies into the log in the background,
// whatever the topic's cleanup.policy. After that, the broker calls DeleteTo, because clients get
// the records from the log.
type Copied interface {
	Continued
	// BytesToCopy returns the size of the records. The broker begins only if the disk has space for
	// those of all partitions. It is 0 if the records are to stay where they are.
	BytesToCopy() int64
}

// Ended is a context that has ended. Part.Read then returns only records that are on this broker,
// and begins to fetch others.
var Ended = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// FewParts is the number of remote logs up to which a Fetch completes as soon as one part has
// records. With more parts, a Fetch waits for further records: each request passes all partitions
// of its consumer, so responses with few of them take time that grows with the square of their
// number.
const FewParts = 64

// Truncator is a Part whose contents depend on the local log.
type Truncator interface {
	// Truncated is called with the bounds of a log that was truncated or reset. It does not wait.
	Truncated(start, end int64)
}
