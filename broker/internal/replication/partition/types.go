package partition

import (
	"strconv"

	"weir/protocol"
	"weir/protocol/record"
)

// ID identifies a partition. A topic that is deleted and created again has a new ID.
type ID struct {
	Topic     protocol.UUID
	Partition int32
}

// String formats the ID for messages.
func (id ID) String() string { return id.Topic.String() + "-" + strconv.Itoa(int(id.Partition)) }

// Isolation determines up to which offset a reader may read.
type Isolation int8

// The isolation levels.
const (
	ReadUncommitted Isolation = 0 // up to the high watermark
	ReadCommitted   Isolation = 1 // up to the last stable offset
	ReadToEnd       Isolation = 2 // up to the log end offset; for followers
)

// AppendRequest is an append to a leader. There are three kinds, with different checks:
//   - a client's batch (Produce): its sequence numbers are checked, and a transactional batch needs
//     the Guard of its verification
//   - a coordinator's record: Coordinator and InEpoch are set. The producer's epoch is checked, but
//     not the sequence numbers.
//   - the marker that ends a transaction: Coordinator and TxnVersion are set
type AppendRequest struct {
	Version       int16 // of the Produce request
	Acks          int16 // 0, 1, -1
	Transactional bool  // the request has a transactional id
	// The client may write to internal topics because its client id is __admin_client.
	InternalOK  bool
	Coordinator bool // the append is from this broker, which may write to internal topics
	TxnVersion  int8 // transaction version of a marker
	InEpoch     bool // fail with FENCED_LEADER_EPOCH unless the leader epoch is LeaderEpoch
	LeaderEpoch int32
	Guard       Guard // from StartVerification, for a transactional batch
	Records     []byte
	// Unless Wake is nil, the append may add waiters to it instead of waking them. The caller must wake them.
	Wake *[]Waiter
}

// AppendResult is the result of an append. If Ack is not nil, the other fields are valid only if
// Ack completes without an error.
type AppendResult struct {
	Code         protocol.Code
	Message      string // for the client; may be empty
	BaseOffset   int64  // -1 after an error
	Records      int64  // that were appended; 0 for a duplicate
	AppendTimeMs int64  // -1 with CreateTime
	LogStart     int64
	RecordErrors []protocol.RecordError
	LeaderID     int32 // with NOT_LEADER_OR_FOLLOWER: the known leader, otherwise -1
	LeaderEpoch  int32
	Ack          Ack // nil if the result is final
	// IsExpired is set if NewestMs, the largest timestamp of the records, is already past retention.ms.
	IsExpired bool
	NewestMs  int64
}

// Ack is a pending result. The records must be replicated and, if the topic requires it, synced.
type Ack interface {
	// Done is closed when the result is known. Code is valid from then on.
	Done() <-chan struct{}
	Code() protocol.Code
}

// Format is the format in which a client wants its records.
type Format int8

// The formats. Clients before Kafka 0.11 need message sets.
const (
	Batches    Format = iota
	MessagesV0        // without timestamps
	MessagesV1
)

// ReadRequest is one partition of a Fetch request.
type ReadRequest struct {
	Format Format
	Offset int64
	// SkipTo is set if the records from Offset up to it are known to be gone: the read begins
	// there.
	SkipTo           int64
	MaxBytes         int32
	AtLeastOne       bool // return the first batch even if it is larger than MaxBytes
	Isolation        Isolation
	OnlyLeader       bool  // only the leader may answer
	LeaderEpoch      int32 // -1 if the client does not know it
	LastFetchedEpoch int32 // -1 if unknown
	ReplicaID        int32 // -1 for a consumer
	ReplicaEpoch     int64 // the follower's broker epoch; -1 if unknown
	ReplicaLogStart  int64
	ReplicaCompacted int64 // the follower has compacted its log up to here
	// Near are the brokers in the consumer's rack that it can connect to. If this leader is not
	// among them, but an in-sync replica is, the consumer is redirected to that replica (KIP-392).
	// nil disables this.
	Near     []int32
	FromWait bool // the read continues a long poll, so the follower's state is not updated again
	// Subscriber, if not nil, is subscribed to the partition if there is nothing to read.
	Subscriber Subscriber
	// Memory, if not nil, limits the batches that the result keeps in memory. The others may then be
	// pieces with a record.Source.
	Memory record.Allowance
	// Converted, if not nil, limits the memory for a Format other than Batches.
	Converted Reservation
}

// Reservation is the memory for the converted records of a response.
type Reservation interface {
	// Reserve reports whether n more bytes may be allocated. Otherwise the read returns no records.
	Reserve(n int) bool
	// Settle replaces bytes that were reserved with those that the response keeps.
	Settle(reserved, kept int)
}

// ReadResult is the result of a ReadRequest. The caller must release Records.
type ReadResult struct {
	Code          protocol.Code
	HighWatermark int64 // -1 after most errors
	LastStable    int64
	LogStart      int64
	// CompactedByAll is not set for consumers.
	CompactedByAll int64
	Diverging      EpochEnd // Epoch is -1 if the logs do not diverge
	// Aborted is nil after an error, and unless the isolation level is ReadCommitted.
	Aborted          []record.AbortedTxn
	PreferredReplica int32 // -1 if the consumer should read from this broker
	// The known leader and its epoch if Code is NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH,
	// otherwise -1.
	LeaderID    int32
	LeaderEpoch int32
	Records     record.Data
	// EmptyTo is set if compaction has removed all records from the request's offset up to EmptyTo.
	// Records is then a single batch without records that ends there.
	EmptyTo int64
	// OlderTo is set if the records from the request's offset up to it lie elsewhere. Then Records
	// is empty, and an OlderRead reads them.
	OlderTo   int64
	Throttled bool // the follower must wait for more records because of its quota
	// Subscribed is set if the result stays the same until the request's Subscriber is notified.
	Subscribed bool
	// Sent counts the bytes that are sent to the client. It is nil if the partition is not here.
	Sent Counter
}

// OlderRead reads records that lie elsewhere, after a read whose result has OlderTo.
type OlderRead struct {
	ID      ID
	Request *ReadRequest
	// Result is the result with OlderTo. The read adds the records, or an error, and sets OlderTo
	// to 0. OlderTo remains if the records have not arrived in time. If there are no records,
	// Request.SkipTo is set, and the next read begins there.
	Result *ReadResult
}

// Counter counts for metrics.
type Counter interface {
	Add(n int64) int64
}

// EpochEnd is a leader epoch and its end offset.
type EpochEnd struct {
	Epoch int32 // -1: undefined
	End   int64 // -1: undefined
}

// ProducerState is the state of a producer in a partition, for DescribeProducers.
type ProducerState struct {
	ID               int64
	Epoch            int16
	LastSequence     int32 // -1 if it is not known
	LastTimestampMs  int64 // -1 if it is not known
	CoordinatorEpoch int32 // -1 if it is not known
	TxnFirst         int64 // first offset of the open transaction, or -1
}

// Waiter is a request that waits for more records. Wake may be called from any goroutine, without
// locks, and more than once. It must not block.
type Waiter interface{ Wake() }

// OffsetResult is the result of ListOffsets for one partition.
type OffsetResult struct {
	Code        protocol.Code
	Offset      int64 // -1 if not found
	TimestampMs int64 // -1 if not found
	LeaderEpoch int32 // -1 if not found
	// InOlder is set if the search must begin among the records that lie elsewhere. Then the other
	// fields are not valid.
	InOlder bool
}

// NoRecord is the result of a search that has found no record.
var NoRecord = NoOffset(protocol.None)

// NoOffset returns the result of a search that has failed.
func NoOffset(code protocol.Code) OffsetResult {
	return OffsetResult{Code: code, Offset: -1, TimestampMs: -1, LeaderEpoch: -1}
}

// DeleteRequest asks DeleteRecords to move the log start offset of one partition.
type DeleteRequest struct {
	ID     ID
	Offset int64 // -1 means the high watermark
}

// DeleteResult is the result of DeleteRecords for one partition.
type DeleteResult struct {
	Code         protocol.Code
	LowWatermark int64 // -1 after an error
	Ack          Ack   // nil if the result is final
}

// DirInfo describes a log directory, for DescribeLogDirs.
type DirInfo struct {
	ID            protocol.UUID
	Path          string
	Code          protocol.Code // KAFKA_STORAGE_ERROR if offline
	Full          bool          // offline until there is free space
	Hung          bool          // writes or syncs do not return
	Cordoned      bool          // gets no new partitions
	TotalBytes    int64
	UsableBytes   int64
	ReservedBytes int64 // neither used nor usable; set only with Logs
	Logs          []LogInfo
}

// LogInfo describes a partition's log in a DirInfo.
type LogInfo struct {
	ID        ID
	Size      int64
	OffsetLag int64
	Future    bool // the log is a copy that is OffsetLag behind the current log
}
