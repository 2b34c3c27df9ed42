package coordinators

import (
	"fmt"
	"math"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// PositionLimiter copies a coordinator's log for Kafka, which knows nothing of the limits that Weir applies when it reads
// a position. It replaces the records whose positions are limited, and keeps all offsets and transactions. So the copies
// of a partition's replicas stay equal, and a pending transactional commit is limited too.
type PositionLimiter struct {
	machine interface {
		LimitRecord(coordinator.Position, coordinator.Record) (r coordinator.Record, isChanged bool)
	}
	unknown error // names a partition whose end no leader has reported
	out     []byte
}

// NewPositionLimiter returns nil for a partition that needs no changes.
func NewPositionLimiter(img *controller.Image, id partition.ID) *PositionLimiter {
	topic := img.TopicByID(id.Topic)
	if topic == nil || img.Feature(controller.RecoveryVersion) == 0 {
		return nil
	}
	l := &PositionLimiter{}
	limitOfImage := limitOf(id, func() *controller.Image { return img })
	limit := func(written int32, topic protocol.UUID, partition int32) (int64, bool) {
		end, known := limitOfImage(written, topic, partition)
		if !known {
			l.unknown = fmt.Errorf("a group has an offset in %s from before a recovery, and this node does not know where "+
				"the partition ended: run the cluster with this node until the partition has a leader, and stop it again",
				partitionName(img, controller.PartitionID{Topic: topic, Partition: partition}))
		}
		return end, known
	}
	switch topic.Name {
	case offsetsTopic:
		m := group.New(&group.Config{}, &groupMetadata{img})
		m.UseLimit(limit)
		l.machine = m
	case api.ShareTopic:
		m := share.New(&share.Config{}, nil, id.Partition)
		m.UseLimit(limit)
		l.machine = m
	default:
		return nil
	}
	return l
}

// Limit returns the copy of the log's next batches. It is valid until the next call.
func (l *PositionLimiter) Limit(batches []byte) ([]byte, error) {
	l.out = l.out[:0]
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return nil, err
		}
		batches = rest
		if b.Control() || b.Count() == 0 || !b.CheckCRC() { // a new checksum would hide corruption
			l.out = append(l.out, b...)
			continue
		}
		l.out, err = record.AppendRewritten(l.out, b, math.MaxInt32, func(r *record.Record) (bool, error) {
			at := coordinator.Position{Offset: r.Offset, LeaderEpoch: b.LeaderEpoch()}
			limited, isChanged := l.machine.LimitRecord(at, coordinator.Record{Key: r.Key, Value: r.Value})
			r.Key, r.Value = limited.Key, limited.Value
			return isChanged, l.unknown
		})
		if err != nil {
			return nil, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
	}
	return l.out, nil
}
