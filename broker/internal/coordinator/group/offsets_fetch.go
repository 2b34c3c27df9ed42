package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// OffsetFetch handles one group of an OffsetFetch request (9) in the form of version 8. The reply
// is a *kmsg.OffsetFetchResponseGroup. If Topics is nil, it has all topics, without their ids.
// Otherwise the handler has set the name of each topic, and its id if it is known.
func (m *Machine) OffsetFetch(
	now int64, token coordinator.Token, version int16, r *kmsg.OffsetFetchRequestGroup,
	requireStable bool,
) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = !requireStable
	resp := &kmsg.OffsetFetchResponseGroup{Group: r.Group}
	s.reply(token, resp)
	g := m.groups[r.Group]
	if g == nil { // not an error: the group has no offsets
		g = &group{id: r.Group}
	} else if p := g.protocol(); p != nil {
		if code := p.checkFetch(r.MemberID, r.MemberEpoch); code != protocol.None {
			fetchError(resp, version, r, code)
			return s.effects
		}
	}
	fetch := offsetFetch{machine: m, offsets: &g.offsets, stable: requireStable, empty: new(string)}
	if r.Topics == nil {
		fetch.addAllTopics(resp)
	} else {
		fetch.addRequestedTopics(resp, r.Topics)
	}
	if fetch.awaitsLimit && !requireStable && r.Topics != nil { // such a consumer may not know UNSTABLE_OFFSET_COMMIT
		resp.Topics = nil
		fetchError(resp, version, r, protocol.CoordinatorLoadInProgress)
	}
	return s.effects
}

// fetchError sets an error for the group. Version 1 has no field for it, so there each partition
// gets the error.
func fetchError(
	resp *kmsg.OffsetFetchResponseGroup, version int16, r *kmsg.OffsetFetchRequestGroup,
	code protocol.Code,
) {
	if version >= 2 {
		resp.ErrorCode = int16(code)
		return
	}
	empty := new(string)
	for _, t := range r.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, notCommitted(p, code, empty))
		}
		resp.Topics = append(resp.Topics, topic)
	}
}

func notCommitted(
	partition int32, code protocol.Code, empty *string,
) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition:   partition,
		Offset:      -1,
		LeaderEpoch: -1,
		Metadata:    empty,
		ErrorCode:   int16(code),
	}
}

// offsetFetch is an OffsetFetch in progress. All offsets without metadata share the string empty.
type offsetFetch struct {
	machine *Machine
	offsets *offsets
	// An offset with an open transaction is reported as unstable.
	stable bool
	empty  *string
	// awaitsLimit is set if an offset is from before a recovery, and its partition's end is unknown.
	awaitsLimit bool
}

func (f *offsetFetch) addAllTopics(resp *kmsg.OffsetFetchResponseGroup) {
	resp.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(f.offsets.topics))
	for i := range f.offsets.topics {
		t := &f.offsets.topics[i]
		parts := make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(t.partitions))
		for j := range t.partitions {
			parts = append(parts,
				f.partitionOffset(t.name.name, t.partitions[j].partition, protocol.UUID{},
					&t.partitions[j]))
		}
		resp.Topics = append(resp.Topics, kmsg.OffsetFetchResponseGroupTopic{
			Topic:      t.name.name,
			Partitions: parts,
		})
	}
}

func (f *offsetFetch) addRequestedTopics(
	resp *kmsg.OffsetFetchResponseGroup, topics []kmsg.OffsetFetchRequestGroupTopic,
) {
	resp.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(topics))
	for i := range topics {
		t := &topics[i]
		parts := make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(t.Partitions))
		for _, p := range t.Partitions {
			parts = append(parts,
				f.partitionOffset(t.Topic, p, t.TopicID, f.offsets.get(t.Topic, p)))
		}
		resp.Topics = append(resp.Topics, kmsg.OffsetFetchResponseGroupTopic{
			Topic:      t.Topic,
			TopicID:    t.TopicID,
			Partitions: parts,
		})
	}
}

// partitionOffset returns the offset of one partition. An offset that was committed for an earlier
// topic of the same name does not count, unless a recovery has lost that topic.
func (f *offsetFetch) partitionOffset(
	topic string, partitionOffset int32, id protocol.UUID, c *committedOffset,
) kmsg.OffsetFetchResponseGroupTopicPartition {
	if f.stable && f.offsets.open != nil &&
		len(f.offsets.open[openKey{topic, partitionOffset}]) > 0 {
		return notCommitted(partitionOffset, protocol.UnstableOffsetCommit, f.empty)
	}
	none := protocol.UUID{}
	if c == nil || (c.topicID != none && id != none && c.topicID != id && !f.machine.hasLostTopic(topic, c)) {
		return notCommitted(partitionOffset, protocol.None, f.empty)
	}
	offset, known := f.machine.limited(topic, c)
	if !known {
		f.awaitsLimit = true
		return notCommitted(partitionOffset, protocol.UnstableOffsetCommit, f.empty)
	}
	p := kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition:   partitionOffset,
		Offset:      offset,
		LeaderEpoch: c.leaderEpoch,
		Metadata:    f.empty,
	}
	if offset != c.offset || f.machine.hasLostTopic(topic, c) {
		p.LeaderEpoch = -1 // it is that of a lost record
	}
	if c.metadata != "" {
		// Copy it: the offset may change before the response is written.
		metadata := c.metadata
		p.Metadata = &metadata
	}
	return p
}
