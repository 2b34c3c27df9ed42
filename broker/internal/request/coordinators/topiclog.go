package coordinators

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/protocol"
	"weir/protocol/record"
)

// topicLog implements coordinator.Log with a topic of this broker's replicas.
type topicLog struct {
	replicas  *replica.Manager
	codec     record.Codec // of what the coordinator writes
	loadBytes int32        // maximum size of a read during a load
	topic     atomic.Pointer[logTopic]
	builders  sync.Pool // of *logBatch
}

// logTopic is the topic while it exists.
type logTopic struct {
	id       protocol.UUID
	maxBytes int // max.message.bytes
}

// logBatch is the memory that a batch is built in.
type logBatch struct {
	record.Builder
	bytes []byte
}

// maxBatchKept is the largest buffer, in bytes, that is kept for the next batch.
const maxBatchKept = 64 << 10

// idOf returns the id of a partition. If the topic does not exist, the id matches no partition.
func (l *topicLog) idOf(partitionID int32) partition.ID {
	if t := l.topic.Load(); t != nil {
		return partition.ID{Topic: t.id, Partition: partitionID}
	}
	return partition.ID{Partition: partitionID}
}

// MaxBatchBytes implements coordinator.Log.
func (l *topicLog) MaxBatchBytes(int32) int {
	if t := l.topic.Load(); t != nil {
		return t.maxBytes
	}
	return 0
}

// Append implements coordinator.Log. It does not check min.insync.replicas first. As in Kafka, if
// there are too few replicas to commit a write, the write times out.
func (l *topicLog) Append(partitionID int32, b *coordinator.Batch) (int64, error) {
	q := partition.AppendRequest{
		Version:     12,
		Acks:        1,
		Coordinator: true,
		InEpoch:     true,
		LeaderEpoch: b.LeaderEpoch,
	}
	if b.Marker != nil {
		control := record.ControlAbort
		if b.Marker.Commit {
			control = record.ControlCommit
		}
		q.TxnVersion = b.Marker.Version
		q.Records = record.Marker(control, b.Producer.ID, b.Producer.Epoch,
			b.Marker.CoordinatorEpoch, b.TimestampMs)
	} else {
		m, _ := l.builders.Get().(*logBatch)
		if m == nil {
			m = new(logBatch)
		}
		defer l.reuseBuilder(m)
		q.Records = l.buildBatch(m, b)
	}
	var res partition.AppendResult
	l.replicas.Append(l.idOf(partitionID), &q, &res)
	if res.Code != protocol.None {
		return -1, res.Code
	}
	return res.BaseOffset, nil
}

// buildBatch encodes the records of a coordinator as a batch. The bytes are valid until the next
// use of m.
func (l *topicLog) buildBatch(m *logBatch, b *coordinator.Batch) []byte {
	m.Reset()
	m.Codec = l.codec
	m.BaseSequence = -1
	m.HasProducer = b.Producer != nil
	m.Transactional = m.HasProducer
	if m.HasProducer {
		// Without a sequence, the batch could not be compressed again (compression.type).
		m.ProducerID = b.Producer.ID
		m.ProducerEpoch = b.Producer.Epoch
		m.BaseSequence = 0
	}
	for i := range b.Records {
		m.Add(b.TimestampMs, b.Records[i].Key, b.Records[i].Value)
	}
	m.bytes = m.AppendTo(m.bytes[:0])
	return m.bytes
}

// reuseBuilder keeps the memory of a batch for the next one, unless it is large.
func (l *topicLog) reuseBuilder(m *logBatch) {
	if cap(m.bytes) <= maxBatchKept && m.Size() <= maxBatchKept {
		l.builders.Put(m)
	}
}

// Committed implements coordinator.Log.
func (l *topicLog) Committed(partitionID, epoch int32) int64 {
	r := l.replicas.ListOffset(l.idOf(partitionID), latestOffset, partition.ReadUncommitted, epoch,
		true)
	if r.Code != protocol.None { // also while a new leader does not know the high watermark yet
		return -1
	}
	return r.Offset
}

// logWaiter wakes a shard when the high watermark moves.
type logWaiter struct{ wake func() }

// Wake implements partition.Waiter.
func (w *logWaiter) Wake() { w.wake() }

// Watch implements coordinator.Log.
func (l *topicLog) Watch(partitionID int32, offset int64, wake func()) func() {
	id := l.idOf(partitionID)
	w := &logWaiter{wake}
	l.replicas.Watch(id, offset-1, partition.ReadUncommitted, w)
	return func() { l.replicas.Unwatch(id, w) }
}

// Load implements coordinator.Log.
func (l *topicLog) Load(
	ctx context.Context, partitionID, epoch int32, machine coordinator.Replayer,
) (int64, error) {
	id := l.idOf(partitionID)
	bounds := l.replicas.ListOffset(id, earliestOffset, partition.ReadToEnd, epoch, true)
	if bounds.Code != protocol.None {
		return -1, bounds.Code
	}
	run := replayRun{machine: machine}
	defer run.data.Records.Release()
	for offset := bounds.Offset; ; {
		if err := ctx.Err(); err != nil {
			return -1, err
		}
		q := partition.ReadRequest{
			Offset:           offset,
			MaxBytes:         l.loadBytes,
			AtLeastOne:       true,
			Isolation:        partition.ReadToEnd,
			OnlyLeader:       true,
			LeaderEpoch:      epoch,
			LastFetchedEpoch: -1,
			ReplicaID:        -1,
			ReplicaEpoch:     -1,
		}
		run.data.Records.Release()
		l.replicas.Read(id, &q, &run.data)
		if run.data.Code == protocol.CorruptMessage {
			return -1, damagedAt(offset, run.data.Code)
		}
		if run.data.Code != protocol.None {
			return -1, run.data.Code
		}
		next, err := run.replay(offset)
		if errors.Is(err, coordinator.ErrDamaged) {
			l.replicas.Suspect(id, next)
		}
		if err != nil {
			return -1, err
		}
		if next <= offset {
			// Only this coordinator appends, so this must be the end. Where compaction has removed
			// the last records, the read has returned an empty batch.
			end := l.replicas.ListOffset(id, latestOffset, partition.ReadToEnd, epoch, true)
			if end.Code != protocol.None {
				return -1, end.Code
			}
			if offset < end.Offset {
				return -1, fmt.Errorf("nothing could be read at offset %d, but the log ends at %d",
					offset, end.Offset)
			}
			return end.Offset, nil
		}
		offset = next
	}
}

func damagedAt(offset int64, cause error) error {
	//nolint:errorlint // a wrapped cause could be taken for the error code of the response
	return fmt.Errorf("%w at offset %d: %v", coordinator.ErrDamaged, offset, cause)
}

// The special timestamps of the log's end and start.
const (
	latestOffset   = -1
	earliestOffset = -2
)

// replayRun is a load in progress.
type replayRun struct {
	machine coordinator.Replayer
	data    partition.ReadResult
	buf     []byte
}

// replay passes the records that were read to the machine, starting at the offset from. It returns
// the offset after the last intact record.
func (x *replayRun) replay(from int64) (next int64, err error) {
	run, err := replica.ReadAll(&x.data.Records, &x.buf)
	if err != nil {
		return -1, fmt.Errorf("cannot read at offset %d: %w", from, err)
	}
	next = from
	for len(run) > 0 {
		var b record.Batch
		if b, run, err = record.Next(run); err != nil {
			return next, damagedAt(next, err)
		}
		if !b.CheckCRC() {
			return next, damagedAt(next, errors.New("the batch has a wrong CRC"))
		}
		if b.NextOffset() > from {
			x.replayBatch(b, from)
		}
		next = max(next, b.NextOffset())
	}
	return next, nil
}

// replayBatch passes the records of a batch to the machine, beginning with the offset from. It
// skips records that cannot be decoded.
func (x *replayRun) replayBatch(b record.Batch, from int64) {
	position := coordinator.Position{Offset: b.BaseOffset(), ProducerID: -1, ProducerEpoch: -1, LeaderEpoch: b.LeaderEpoch()}
	if b.Transactional() || b.Control() {
		position.ProducerID = b.ProducerID()
		position.ProducerEpoch = b.ProducerEpoch()
	}
	err := record.Records(b, func(r *record.Record) bool {
		if position.Offset = r.Offset; position.Offset < from {
			return true
		}
		if !b.Control() {
			x.machine.Record(position, coordinator.Record{Key: r.Key, Value: r.Value})
		} else if control, _, ok := record.ParseMarker(r); ok {
			x.machine.Marker(position, control == record.ControlCommit)
		}
		return true
	})
	if err != nil {
		x.machine.Skipped(position.Offset, err)
	}
}

// loadBytes returns the size of reads during a load. The config's default shrinks to fit the memory.
func (c Config) loadBytes(name string) int32 {
	n := min(c.Settings.Int(name), maxLoadBytes)
	if !c.Settings.IsSet(name) {
		n = c.Replicas.BufferBytes(n)
	}
	return int32(n)
}
