package sim

import (
	"context"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// topicLog implements coordinator.Log on a broker's replicas of a topic, by the rules of
// broker/internal/request/coordinators.
type topicLog struct {
	b     *broker
	topic string
}

func (l *topicLog) replica(n int32) *replica {
	return l.b.findReplica(l.topic, n)
}

// findReplica returns a partition on this broker, or nil if the broker has no replica of it.
func (b *broker) findReplica(topic string, n int32) *replica {
	t := b.img.Topic(topic)
	if t == nil {
		return nil
	}
	return b.replicas[partition.ID{Topic: t.ID, Partition: n}]
}

// Append implements coordinator.Log.
func (l *topicLog) Append(n int32, batch *coordinator.Batch) (int64, error) {
	replica := l.replica(n)
	if replica == nil {
		return -1, protocol.NotLeaderOrFollower
	}
	a := partition.Append{
		AppendRequest: &partition.AppendRequest{
			Acks:        1,
			Coordinator: true,
			InEpoch:     true,
			LeaderEpoch: batch.LeaderEpoch,
		},
	}
	if m := batch.Marker; m != nil {
		a.TxnVersion = m.Version
		a.Records = marker(m.Commit, batch.Producer.ID, batch.Producer.Epoch, m.CoordinatorEpoch,
			batch.TimestampMs)
	} else {
		build := record.Builder{LeaderEpoch: -1, BaseSequence: -1}
		if producer := batch.Producer; producer != nil {
			build.HasProducer = true
			build.Transactional = true
			build.ProducerID = producer.ID
			build.ProducerEpoch = producer.Epoch
		}
		for i := range batch.Records {
			build.Add(batch.TimestampMs, batch.Records[i].Key, batch.Records[i].Value)
		}
		a.Records = build.Bytes()
	}
	out := replica.appendAsLeader(&a, nil)
	return out.Base, codeErr(out.Code)
}

func marker(commit bool, producer int64, epoch int16, coordinatorEpoch int32, now int64) record.Batch {
	control := record.ControlAbort
	if commit {
		control = record.ControlCommit
	}
	return record.Marker(control, producer, epoch, coordinatorEpoch, now)
}

// Committed implements coordinator.Log.
func (l *topicLog) Committed(n, epoch int32) int64 {
	r := l.replica(n)
	if r == nil {
		return -1
	}
	b := r.partition.ListBound(partition.ReadUncommitted, epoch, true)
	if b.Code != protocol.None {
		return -1
	}
	return b.Latest().Offset
}

// Watch implements coordinator.Log.
func (l *topicLog) Watch(n int32, offset int64, wake func()) func() {
	r := l.replica(n)
	if r == nil {
		wake()
		return func() {}
	}
	w := &waker{wake}
	if r.partition.Watch(offset-1, partition.ReadUncommitted, w) {
		wake()
	}
	return func() { r.partition.Unwatch(w) }
}

// MaxBatchBytes implements coordinator.Log.
func (l *topicLog) MaxBatchBytes(int32) int { return 1 << 20 }

// Load implements coordinator.Log.
func (l *topicLog) Load(_ context.Context, n, epoch int32, into coordinator.Replayer) (int64, error) {
	replica := l.replica(n)
	if replica == nil {
		return -1, protocol.NotLeaderOrFollower
	}
	bound := replica.partition.ListBound(partition.ReadToEnd, epoch, true)
	if bound.Code != protocol.None {
		return -1, bound.Code
	}
	if replica.log.Damage() != nil {
		return -1, coordinator.ErrDamaged
	}
	l.b.w.note("broker %d loads %s-%d in epoch %d, %d..%d", l.b.id, l.topic, n, epoch,
		bound.LogStart, bound.Limit)
	for _, b := range replica.readBatches(bound.LogStart, bound.Limit, 1<<30) {
		at := coordinator.Position{ProducerID: -1, ProducerEpoch: -1}
		if b.Transactional() {
			at.ProducerID = b.ProducerID()
			at.ProducerEpoch = b.ProducerEpoch()
		}
		err := record.Records(b, func(x *record.Record) bool {
			at.Offset = x.Offset
			if !b.Control() {
				into.Record(at, coordinator.Record{Key: x.Key, Value: x.Value})
			} else if control, _, ok := record.ParseMarker(x); ok {
				into.Marker(at, control == record.ControlCommit)
			}
			return true
		})
		if err != nil {
			return -1, err
		}
	}
	return bound.Limit, nil
}
