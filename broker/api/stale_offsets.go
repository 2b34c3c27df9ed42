package api

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fetch"
	"weir/broker/partition"
	"weir/controller"
	"weir/protocol"
)

// staleOffsets has the offsets that a consumer had reached when a reset of the broker emptied the
// logs. After a reset, most clients request a new offset with OffsetForLeaderEpoch or ListOffsets.
// Other clients, such as sarama and @platformatic/kafka, only look up the leader again and continue
// at the old offset. They would skip all records before it. So the broker answers their Fetch with
// OFFSET_OUT_OF_RANGE, and does not store the offsets that they commit.
//
// Each connection has its own staleOffsets. The zero value is ready to use, and stays empty without
// a reset.
type staleOffsets struct {
	hasOffsets atomic.Bool
	// firstFetch is one more than the number of resets at the connection's first Fetch, or 0.
	firstFetch atomic.Int64
	mu         sync.Mutex // a waiting Fetch can end while the connection handles another request
	offsets    map[topicPartition]staleOffset
}

// maxStaleOffsets limits the memory of a connection that fetches from ever new unknown topics.
const maxStaleOffsets = 100_000

type staleOffset struct {
	offset     int64
	epoch      int32 // the leader epoch that the client knew, or -1
	isReported bool  // a Fetch was answered with OFFSET_OUT_OF_RANGE
}

// add stores the offset of a Fetch that failed.
func (x *staleOffsets) add(topic string, index int32, offset int64, epoch int32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.offsets == nil || len(x.offsets) >= maxStaleOffsets {
		x.offsets = map[topicPartition]staleOffset{}
	}
	k := topicPartition{topic, index}
	if was, ok := x.offsets[k]; ok && was.offset == offset && !was.isReported {
		epoch = min(epoch, was.epoch) // a retry may know the new epoch already
	}
	x.offsets[k] = staleOffset{offset: offset, epoch: epoch}
	x.hasOffsets.Store(true)
}

// epochOf returns the leader epoch in which the client reached its old offset, or -1.
func (x *staleOffsets) epochOf(topic string, index int32) int32 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if was, ok := x.offsets[topicPartition{topic, index}]; ok && !was.isReported {
		return was.epoch
	}
	return -1
}

// rename gives the offset that was stored under a topic id the name of the topic.
func (x *staleOffsets) rename(id protocol.UUID, topic string, index int32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	k := topicPartition{nameOfID(id), index}
	if was, ok := x.offsets[k]; ok {
		delete(x.offsets, k)
		x.offsets[topicPartition{topic, index}] = was
	}
}

// nameOfID stands for a topic that does not exist now. No topic can have such a name.
func nameOfID(id protocol.UUID) string { return "/" + string(id[:]) }

// contains reports whether the client had reached an offset before the reset.
func (x *staleOffsets) contains(topic string, index int32, offset int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return offset > 0 && offset <= x.offsets[topicPartition{topic, index}].offset
}

// beginsAtStale reports whether a Fetch continues at the old offset, so that the client must be
// told. It returns true only once, because some clients request their new offset on another
// connection.
func (x *staleOffsets) beginsAtStale(topic string, index int32, offset int64) bool {
	if !x.hasOffsets.Load() {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	k := topicPartition{topic, index}
	was, ok := x.offsets[k]
	if ok && offset != was.offset { // the client has a new offset
		delete(x.offsets, k)
		x.hasOffsets.Store(len(x.offsets) > 0)
	}
	if !ok || was.isReported || offset != was.offset {
		return false
	}
	x.offsets[k] = staleOffset{offset: offset, isReported: true}
	return true
}

// forget is called when the client requests offsets of a partition, because it then gets a new
// offset.
func (x *staleOffsets) forget(topic string, index int32) {
	if !x.hasOffsets.Load() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.offsets, topicPartition{topic, index})
	x.hasOffsets.Store(len(x.offsets) > 0)
}

// withoutStaleOffsets returns the partitions of an OffsetCommit that have no stale offset. For the
// other partitions, the response reports success, but the offset is not stored.
func (s *Session) withoutStaleOffsets(
	c *commits, t *kmsg.OffsetCommitRequestTopic,
) []kmsg.OffsetCommitRequestTopicPartition {
	if !s.staleOffsets.hasOffsets.Load() {
		return t.Partitions
	}
	return slices.DeleteFunc(t.Partitions, func(p kmsg.OffsetCommitRequestTopicPartition) bool {
		stale := s.staleOffsets.contains(t.Topic, p.Partition, p.Offset)
		if stale {
			c.add(t.Topic, t.TopicID, p.Partition, protocol.None)
		}
		return stale
	})
}

// BeginReset tells the handlers that a reset will now empty all logs. Only records below the offset
// that unchangedBelow returns for a partition will be there again.
func (s *Server) BeginReset(unchangedBelow func(topic string, partition int32) int64) {
	s.resets.Add(1)
	s.unchangedBelow.Store(&unchangedBelow)
}

// rememberOffsets stores the offsets of partitions that may have failed because of a reset, for
// isStale.
func (o *fetchOp) rememberOffsets() {
	unchangedBelow := o.s.unchangedBelow.Load()
	if unchangedBelow == nil || o.follower {
		return
	}
	// Without a leader epoch, only the age of the connection tells a reset from a new leader.
	isNew := o.session.staleOffsets.firstFetch.Load() > o.s.resets.Load()
	for i := range o.parts {
		p := &o.parts[i]
		if p.isInjected || isNew && p.req.LeaderEpoch < 0 && p.res.Code == protocol.NotLeaderOrFollower {
			continue
		}
		switch p.res.Code {
		case protocol.NotLeaderOrFollower, protocol.FencedLeaderEpoch, protocol.UnknownTopicOrPartition,
			protocol.UnknownTopicID:
			if p.req.Offset > (*unchangedBelow)(p.name, p.id.Partition) {
				name := cmp.Or(p.name, nameOfID(p.id.Topic))
				o.session.staleOffsets.add(name, p.id.Partition, p.req.Offset, p.req.LeaderEpoch)
			}
		}
	}
}

// isStale reports whether a client continues at its old offset although it knows the new leader
// epoch.
func (o *fetchOp) isStale(topic *controller.Topic, w *fetch.Partition) bool {
	x, current := &o.session.staleOffsets, topic.Partitions[w.Index].LeaderEpoch
	if !x.hasOffsets.Load() || w.LeaderEpoch >= 0 && w.LeaderEpoch != current {
		return false
	}
	x.rename(topic.ID, topic.Name, w.Index)
	// A change of the leader fails a Fetch in the same way as a reset. The end of the client's old
	// epoch tells them apart, unless the name now belongs to another topic with epochs of its own.
	if old := x.epochOf(topic.Name, w.Index); old >= 0 && (o.request.ByID || old < current) {
		end, code := o.s.Replicas.EpochEnd(partition.ID{Topic: topic.ID, Partition: w.Index}, current, old)
		if code != protocol.None {
			return false
		}
		if end.End >= w.Offset {
			x.forget(topic.Name, w.Index)
			return false
		}
	}
	return x.beginsAtStale(topic.Name, w.Index, w.Offset)
}
