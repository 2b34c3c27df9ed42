package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// maxSweep limits the bytes of records that one operation over all groups writes. They become one
// batch, so the limit is well below max.message.bytes. The next operation continues with the rest.
const maxSweep = 256 << 10

// OffsetDelete handles an OffsetDelete request (47). The reply is a *kmsg.OffsetDeleteResponse.
func (m *Machine) OffsetDelete(
	now int64, token coordinator.Token, r *kmsg.OffsetDeleteRequest,
) coordinator.Effects {
	s := m.startStep(now)
	resp := kmsg.NewPtrOffsetDeleteResponse()
	resp.Version = r.Version
	s.reply(token, resp)
	g := m.groups[r.Group]
	if g == nil {
		resp.ErrorCode = int16(protocol.GroupIDNotFound)
		return s.effects
	}
	s.keepGroup(g)
	p := g.protocol()
	if code := p.checkDelete(); code != protocol.None {
		resp.ErrorCode = int16(code)
		return s.effects
	}
	for _, topic := range r.Topics {
		out := kmsg.OffsetDeleteResponseTopic{Topic: topic.Topic}
		subscribed := p.isSubscribed(topic.Topic)
		for _, part := range topic.Partitions {
			answer := kmsg.OffsetDeleteResponseTopicPartition{Partition: part.Partition}
			if subscribed {
				answer.ErrorCode = int16(protocol.GroupSubscribedToTopic)
			} else if g.offsets.hasOffset(topic.Topic, part.Partition) {
				s.removeOffset(g.id, topic.Topic, part.Partition)
			}
			out.Partitions = append(out.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return s.effects
}

// hasOffset reports whether the partition has an offset to delete, committed or in an open
// transaction.
func (o *offsets) hasOffset(topic string, partition int32) bool {
	return o.get(topic, partition) != nil || len(o.open[openKey{topic, partition}]) > 0
}

// keepGroup turns a group that has only offsets into an empty classic group. Like in Kafka, the
// group then exists until it expires or is deleted, even without offsets.
func (s *step) keepGroup(g *group) {
	if g.protocol() == nil {
		g.classic = newClassicGroup(g.id, s.now)
	}
}

// deleteAllOffsets writes tombstones for all offsets of a group.
func (s *step) deleteAllOffsets(g *group) {
	for i := range g.offsets.topics {
		t := &g.offsets.topics[i]
		for j := range t.partitions {
			s.removeOffset(g.id, t.name.name, t.partitions[j].partition)
		}
	}
	for _, key := range g.offsets.openKeys() {
		if g.offsets.get(key.topic, key.partition) == nil {
			s.removeOffset(g.id, key.topic, key.partition)
		}
	}
}

// DeletedTopic is a topic that was deleted.
type DeletedTopic struct {
	Name string
	ID   protocol.UUID
}

// DeleteTopicOffsets removes the offsets of all groups for deleted topics.
func (m *Machine) DeleteTopicOffsets(now int64, topics []DeletedTopic) coordinator.Effects {
	s := m.startStep(now)
	m.deleted = append(m.deleted, deletedTopics{topics: slices.Clone(topics)})
	s.sweepDeleted()
	return s.effects
}

// deletedTopics is the progress of removing the offsets of deleted topics. The scan continues at
// the group from.
type deletedTopics struct {
	topics []DeletedTopic
	from   string
	// Only share groups lose the topics. Other groups have offsets by name, which may be those of a
	// new topic.
	onlyShare bool
}

// sweepDeleted continues to remove offsets of deleted topics, up to the limit of one operation.
func (s *step) sweepDeleted() {
	for len(s.machine.deleted) > 0 {
		d := &s.machine.deleted[0]
		for _, id := range s.machine.groupsWith(d.topics) {
			if id < d.from || d.onlyShare && s.machine.groups[id].share == nil {
				continue
			}
			if !s.forgetTopics(s.machine.groups[id], d.topics) {
				d.from = id
				s.setTimer(timer(timerDeleted, "", ""), s.now)
				return
			}
		}
		s.machine.deleted = s.machine.deleted[1:]
	}
	s.machine.deleted = nil
}

// forgetTopics removes the offsets of one group. It returns false if it reached the limit of the
// operation before the end.
func (s *step) forgetTopics(g *group, topics []DeletedTopic) bool {
	if g.share != nil {
		if len(s.buf) > maxSweep {
			return false
		}
		s.shareStep(g.share).forgetShareTopics(topics)
		return true
	}
	for _, t := range topics {
		if i, ok := g.offsets.findTopic([]byte(t.Name)); ok {
			s.keepGroup(g)
			for j := range g.offsets.topics[i].partitions {
				if len(s.buf) > maxSweep {
					return false
				}
				if offset := &g.offsets.topics[i].partitions[j]; t.ownsOffset(offset.topicID) {
					s.removeOffset(g.id, t.Name, offset.partition)
				}
			}
		}
		for _, key := range g.offsets.openKeys() {
			if key.topic != t.Name || g.offsets.get(key.topic, key.partition) != nil {
				continue
			}
			for _, producer := range g.offsets.open[key] {
				if t.ownsOffset(s.machine.pending[producer][pendingKey{g.id, key}].topicID) {
					s.keepGroup(g)
					s.removeOffset(g.id, t.Name, key.partition)
					break
				}
			}
		}
	}
	return true
}

// ownsOffset reports whether an offset that was committed with this topic id belongs to the deleted
// topic. Old clients commit without a topic id.
func (t *DeletedTopic) ownsOffset(id protocol.UUID) bool {
	return id == protocol.UUID{} || id == t.ID
}

// expireOffsets removes expired offsets, and groups that have none left. It runs every
// offsets.retention.check.interval.ms.
func (s *step) expireOffsets() {
	for _, id := range s.machine.groupIDs() {
		if id < s.machine.expireFrom {
			continue
		}
		if len(s.buf) > maxSweep || !s.expireGroup(s.machine.groups[id]) {
			s.machine.expireFrom = id
			s.setTimer(timer(timerExpire, "", ""), s.now)
			return
		}
	}
	s.machine.expireFrom = ""
	s.setTimer(timer(timerExpire, "", ""), s.now+s.machine.cfg.OffsetsRetentionCheckMs)
}

// expireGroup removes the expired offsets of one group. It returns false if it reached the limit of
// the operation before the end.
func (s *step) expireGroup(g *group) bool {
	if g.share != nil {
		return true // a share group exists until it is deleted
	}
	protocolGroup := protocolOf(g)
	allExpired := len(g.offsets.open) == 0
	if len(g.offsets.topics) > 0 {
		since, byCommit, ok := protocolGroup.expiresFrom()
		if !ok {
			return true
		}
		for i := range g.offsets.topics {
			t := &g.offsets.topics[i]
			if protocolGroup.isSubscribed(t.name.name) {
				allExpired = false
				continue
			}
			for j := range t.partitions {
				if len(s.buf) > maxSweep {
					return false
				}
				offset := &t.partitions[j]
				base := since
				if byCommit {
					base = max(base, offset.committedAt)
				}
				if s.offsetExpired(offset, base) &&
					len(g.offsets.open[openKey{t.name.name, offset.partition}]) == 0 {
					s.removeOffset(g.id, t.name.name, offset.partition)
				} else {
					allExpired = false
				}
			}
		}
	}
	if allExpired && protocolGroup.empty() {
		s.deleteGroup(g)
	}
	return true
}

// offsetExpired reports whether an offset has expired, if its retention counts from base. Old
// clients could set the time themselves.
func (s *step) offsetExpired(c *committedOffset, base int64) bool {
	if c.expiresAt != -1 {
		return s.now >= c.expiresAt
	}
	return s.now-base >= s.machine.cfg.OffsetsRetentionMs
}

// deleteGroup writes the records that delete a group without members.
func (s *step) deleteGroup(g *group) {
	if h := s.machine.cfg.History; h != nil {
		delete(s.machine.rebalances, g.id)
		h.Forget(g.id)
	}
	if p := g.protocol(); p != nil {
		p.deleteRecords(s)
		return
	}
	s.deleteClassic(g.id)
}
