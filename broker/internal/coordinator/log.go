package coordinator

import "context"

// Batch is the argument of one Append: the records of one or more operations, or a marker.
type Batch struct {
	Records     []Record
	TimestampMs int64
	Producer    *Producer // nil if not transactional
	Marker      *Marker   // instead of Records
	// LeaderEpoch is the epoch in which this broker loaded the partition. Append fails in any other
	// epoch, because the machine may not know all records of the partition.
	LeaderEpoch int32
}

// offsets returns the number of offsets that the batch takes.
func (b *Batch) offsets() int64 {
	if b.Marker != nil {
		return 1
	}
	return int64(len(b.Records))
}

// Log is the topic, with a log for each partition. Several goroutines use it, but only one at a
// time appends to a partition.
type Log interface {
	// Append appends b as one batch and returns the offset of its first record. It does not keep
	// any part of b, and does not wait for other replicas. After an error the batch may or may not
	// be in the log.
	Append(partition int32, b *Batch) (base int64, err error)
	// Committed returns the high watermark, or -1 if this broker does not lead the partition in
	// that epoch. Another broker may then have led it, and the records below the high watermark may
	// not be the ones that this broker appended.
	Committed(partition, epoch int32) int64
	// Watch calls wake when the high watermark has reached offset, or when an error occurs. The
	// call comes without locks, from any goroutine, and may come more than once. The caller ends
	// the watch with stop.
	Watch(partition int32, offset int64, wake func()) (stop func())
	// MaxBatchBytes returns the size limit of a batch.
	MaxBatchBytes(partition int32) int
	// Load passes all records of the partition to a machine in order, also those that are not
	// committed, and returns the offset after the last one. It fails if this broker does not lead
	// the partition in that epoch. If records are corrupt or missing, the error wraps ErrDamaged.
	Load(ctx context.Context, partition, epoch int32, into Replayer) (end int64, err error)
}

// Replayer receives the records of a Load.
type Replayer interface {
	Record(at Position, r Record)
	Marker(at Position, commit bool)
	// Skipped reports an intact batch that cannot be decoded.
	Skipped(offset int64, err error)
}
