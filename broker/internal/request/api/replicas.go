package api

import (
	"context"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// Replicas gives access to the partitions on this broker. The caller passes in the result structs,
// so that hot paths can reuse them, and releases the Records of a ReadResult. If a partition is not
// available here, the result has UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER or
// KAFKA_STORAGE_ERROR.
type Replicas interface {
	// Append validates records and appends them to a partition that this broker leads. It keeps no
	// reference to q.
	Append(id partition.ID, q *partition.AppendRequest, r *partition.AppendResult)
	// Read reads whole batches from the log. It never waits for data.
	Read(id partition.ID, q *partition.ReadRequest, r *partition.ReadResult)
	// ReadOlder reads the records for which Read has set OlderTo, because they lie elsewhere. It
	// waits for them until ctx ends. If ctx has ended before the call, ReadOlder returns only
	// records that are on this broker. It calls limit for the maximum size of the response when the
	// reads begin, because the server's memory may be used up until then.
	ReadOlder(ctx context.Context, reads []partition.OlderRead, limit func() int32)
	// Available estimates the number of bytes from offset to the end that the isolation level
	// allows, without I/O if possible. It returns -1 if Read would return an error or a changed
	// state.
	Available(id partition.ID, offset int64, i partition.Isolation, epoch int32, onlyLeader bool) int64
	// Watch wakes w when there are records beyond offset for the isolation level, or when an error
	// occurs. If that is already the case, it wakes w at once. Unwatch ends the watch.
	Watch(id partition.ID, offset int64, i partition.Isolation, w partition.Waiter)
	Unwatch(id partition.ID, w partition.Waiter)
	// ListOffset finds an offset by a timestamp in milliseconds, or by one of Kafka's special
	// timestamps: -1 latest, -2 earliest, -3 maximum timestamp, -4 earliest local, -5 latest
	// tiered, -6 earliest pending upload. leaderEpoch is -1 if the client does not know it. It
	// never waits for another machine. If the result has InOlder, ListOlder does, until ctx ends.
	ListOffset(id partition.ID, timestampMs int64, i partition.Isolation, leaderEpoch int32,
		onlyLeader bool) partition.OffsetResult
	ListOlder(ctx context.Context, id partition.ID, timestampMs int64, i partition.Isolation,
		leaderEpoch int32, onlyLeader bool) partition.OffsetResult
	// EpochEnd answers OffsetForLeaderEpoch.
	EpochEnd(id partition.ID, currentLeaderEpoch, epoch int32) (partition.EpochEnd, protocol.Code)
	// StartVerification starts the verification of a producer in a partition (KIP-890). The guard
	// says whether the transaction coordinator must be asked. Pass the guard to the append.
	StartVerification(id partition.ID, producerID int64, epoch int16, seq int32,
		bumpsEpochs bool) (partition.Guard, protocol.Code)
	// CheckVerified returns the error that an append of a transactional batch with the guard would
	// have. A coordinator uses it, because its append comes later.
	CheckVerified(id partition.ID, producerID int64, epoch int16, g partition.Guard) protocol.Code
	// Producers describes the producers of a partition, sorted by id.
	Producers(id partition.ID) ([]partition.ProducerState, protocol.Code)
	// DeleteRecords moves the log start to offset; -1 means the high watermark.
	DeleteRecords(id partition.ID, offset int64) partition.DeleteResult
	// DeleteRecordsOf is DeleteRecords for several partitions, which share their syncs.
	DeleteRecordsOf(requests []partition.DeleteRequest) []partition.DeleteResult
	// MoveLog starts to move a partition's log to the log directory at path.
	MoveLog(id partition.ID, path string) protocol.Code
	// Dirs describes the log directories. It includes their logs only if withLogs is true.
	Dirs(withLogs bool) []partition.DirInfo
}
