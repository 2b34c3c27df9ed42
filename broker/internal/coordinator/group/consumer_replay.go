package group

import (
	"bytes"
	"fmt"
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// consumerStep is a step on a consumer group.
type consumerStep struct {
	*step
	group *consumerGroup
}

func (s *step) consumerStep(c *consumerGroup) consumerStep { return consumerStep{s, c} }

// appendGroup writes a record of the group, or a tombstone if v is nil.
func (s consumerStep) appendGroup(kind int16, v valueEncoder) {
	s.writeGroupRecord(kind, s.group.id, v)
}

// appendMember writes a record of a member, or of a regular expression.
func (s consumerStep) appendMember(kind int16, member string, v valueEncoder) {
	s.writeMemberRecord(kind, s.group.id, member, v)
}

// replayConsumer applies a record of type 3 to 8 or 16. A tombstone for missing state is valid,
// because compaction may have removed the earlier records.
func (m *Machine) replayConsumer(k *recordKey, value []byte) error {
	g := m.groups[string(k.group)]
	if value == nil {
		if g == nil || g.consumer == nil {
			return nil
		}
		defer m.index.updateRegexes(g)
		return m.replayConsumerTombstone(g, k)
	}
	apply, err := decodeConsumer(k, value)
	if err != nil {
		return err
	}
	if g == nil {
		g = m.findOrAddGroup(k.group)
	}
	if g.consumer == nil {
		g.consumer = newConsumerGroup(g.id)
		g.classic = nil
	}
	apply(g.consumer)
	m.index.updateRegexes(g)
	return nil
}

// decodeConsumer decodes a value. The group changes only when the whole value is valid.
func decodeConsumer(k *recordKey, value []byte) (apply func(*consumerGroup), err error) {
	id := string(k.member)
	switch k.kind {
	case typeConsumerMetadata:
		var v consumerMetadataValue
		err = v.decode(value)
		apply = func(c *consumerGroup) { c.epoch, c.metadataHash = v.epoch, v.metadataHash }
	case typeConsumerPartition:
		apply = func(c *consumerGroup) { c.legacyMetadata = true }
	case typeConsumerMember:
		var v consumerMemberValue
		err = v.decode(value)
		apply = func(c *consumerGroup) { c.replayMember(id, &v) }
	case typeConsumerTarget:
		var v consumerTargetValue
		err = v.decode(value)
		apply = func(c *consumerGroup) {
			c.assignmentEpoch, c.assignedAt, c.emptySince = v.epoch, v.timestamp, v.emptySince
		}
	case typeConsumerTargetMember:
		var v consumerTargetMemberValue
		err = v.decode(value)
		apply = func(c *consumerGroup) { c.targets[id] = toAssignment(v.partitions) }
	case typeConsumerCurrent:
		var v consumerCurrentValue
		err = v.decode(value)
		apply = func(c *consumerGroup) { c.replayCurrent(id, &v) }
	case typeConsumerRegex:
		var v consumerRegexValue
		err = v.decode(value)
		slices.Sort(v.topics)
		apply = func(c *consumerGroup) {
			c.setResolved(id, &resolvedRegex{slices.Compact(v.topics), v.version, v.timestamp})
		}
	default:
		err = wire.ErrUnknown
	}
	return apply, err
}

func (m *Machine) replayConsumerTombstone(g *group, k *recordKey) error {
	c := g.consumer
	id := string(k.member)
	switch k.kind {
	case typeConsumerMetadata:
		// Kafka deletes the members first. A group that still has members is not deleted.
		if len(c.members) > 0 || len(c.targets) > 0 {
			return fmt.Errorf("%w: consumer group %s is deleted, but has %d members and %d targets",
				protocol.ErrMalformed, g.id, len(c.members), len(c.targets))
		}
		g.consumer = nil
		m.removeIfEmpty(g)
	case typeConsumerPartition:
		c.legacyMetadata = false
	case typeConsumerMember:
		if old := c.member(id); old != nil {
			c.replaceMember(old, nil)
		}
	case typeConsumerTarget:
		c.assignmentEpoch = -1
		c.assignedAt, c.emptySince = 0, 0
	case typeConsumerTargetMember:
		delete(c.targets, id)
	case typeConsumerCurrent:
		if old := c.member(id); old != nil {
			next := *old
			next.epoch = -1
			next.previousEpoch = -1
			next.assigned = nil
			next.revoking = nil
			c.replaceMember(old, &next)
		}
	case typeConsumerRegex:
		c.setResolved(id, nil)
	}
	return nil
}

func (c *consumerGroup) replayMember(id string, v *consumerMemberValue) {
	old := c.member(id)
	next := newConsumerMember(id)
	if old != nil {
		*next = *old
	}
	next.consumerMemberValue = *v
	if v.regex == nil {
		next.regex = &noRegex
	}
	next.topics = sortedSet(v.topics)
	if v.classic != nil { // copy the slices, which belong to the record
		for i, p := range v.classic.protocols {
			v.classic.protocols[i].metadata = bytes.Clone(p.metadata)
		}
	}
	c.replaceMember(old, next)
}

func (c *consumerGroup) replayCurrent(id string, v *consumerCurrentValue) {
	old := c.member(id)
	next := newConsumerMember(id)
	if old != nil {
		*next = *old
	}
	next.epoch = v.epoch
	next.previousEpoch = v.previousEpoch
	next.state = v.state
	next.assigned = sortedOwned(v.assigned, v.epoch)
	next.revoking = sortedOwned(v.pendingRevocation, v.epoch)
	c.replaceMember(old, next)
}

// replaceMember replaces old by next, and updates the fields that depend on members. Either may be
// nil.
func (c *consumerGroup) replaceMember(old, next *consumerMember) {
	if old != nil {
		c.countMember(old, -1)
		c.removeInstance(old.instanceID, old.id)
	}
	if next == nil {
		c.removeMember(old.id)
		return
	}
	c.setMember(next)
	c.shareTopics(next)
	c.countMember(next, 1)
	c.setInstance(next.instanceID, next.id)
}

func (c *consumerGroup) shareTopics(m *consumerMember) {
	m.topics = c.sharedTopics(m.id, m.topics, func(m *consumerMember) []string { return m.topics })
}

func (c *consumerGroup) countMember(m *consumerMember, by int32) {
	for _, t := range m.topics {
		n := c.topics[t]
		n.names += by
		setTopic(c.topics, t, n)
	}
	if m.assignor != nil {
		addCount(&c.votes, *m.assignor, by)
	}
	if *m.regex != "" {
		addCount(&c.regexes, *m.regex, by)
	}
	if m.classic != nil {
		c.classicMembers += int(by)
		for _, p := range m.classic.protocols {
			addCount(&c.classicProtocols, p.name, by)
		}
	}
	for _, list := range [2][]topicPartitions{m.assigned, m.revoking} {
		for _, tp := range list {
			for _, p := range tp.partitions {
				id := partitionID{tp.topic, p}
				if n := c.owners[id] + by; n != 0 {
					c.owners[id] = n
				} else {
					delete(c.owners, id)
				}
			}
		}
	}
}

func addCount(m *map[string]int32, key string, by int32) {
	if *m == nil {
		*m = map[string]int32{}
	}
	if n := (*m)[key] + by; n != 0 {
		(*m)[key] = n
	} else {
		delete(*m, key)
	}
}

func setTopic(m map[string]subscribers, topic string, n subscribers) {
	if n == (subscribers{}) {
		delete(m, topic)
	} else {
		m[topic] = n
	}
}

// setResolved replaces the topics that a regular expression matches. It removes the expression if
// next is nil.
func (c *consumerGroup) setResolved(regex string, next *resolvedRegex) {
	for _, t := range c.resolved[regex].topics {
		n := c.topics[t]
		n.regexes--
		setTopic(c.topics, t, n)
	}
	delete(c.resolved, regex)
	if next == nil {
		return
	}
	if c.resolved == nil {
		c.resolved = map[string]resolvedRegex{}
	}
	c.resolved[regex] = *next
	for _, t := range next.topics {
		n := c.topics[t]
		n.regexes++
		c.topics[t] = n
	}
}

// sortedSet returns a sorted copy without duplicates.
func sortedSet(list []string) []string {
	if slices.IsSorted(list) && len(slices.Compact(slices.Clone(list))) == len(list) {
		return slices.Clone(list)
	}
	out := slices.Clone(list)
	slices.Sort(out)
	return slices.Compact(out)
}

func compareTopic(a topicPartitions, id protocol.UUID) int {
	return bytes.Compare(a.topic[:], id[:])
}

func findTopic(list []topicPartitions, id protocol.UUID) (int, bool) {
	return slices.BinarySearchFunc(list, id, compareTopic)
}

// ownedPartition is a partition with the epoch at which it was assigned.
type ownedPartition struct {
	partitionID
	epoch int32
}

func compareOwned(a, b ownedPartition) int {
	if c := bytes.Compare(a.topic[:], b.topic[:]); c != 0 {
		return c
	}
	return int(a.partition) - int(b.partition)
}

// sortedOwned sorts the partitions of a record, and adds the epochs if the record was written
// before KIP-1251.
func sortedOwned(list []topicPartitions, epoch int32) []topicPartitions {
	var flat []ownedPartition
	for _, tp := range list {
		for i, p := range tp.partitions {
			o := ownedPartition{partitionID{tp.topic, p}, max(epoch, 0)}
			if tp.epochs != nil {
				o.epoch = tp.epochs[i]
			}
			flat = append(flat, o)
		}
	}
	if !slices.IsSortedFunc(flat, compareOwned) {
		slices.SortStableFunc(flat, compareOwned)
	}
	return groupByTopic(flat)
}

// groupByTopic groups sorted partitions by topic. Of duplicates it keeps the last one.
func groupByTopic(flat []ownedPartition) []topicPartitions {
	var out []topicPartitions
	for i, o := range flat {
		if i+1 < len(flat) && flat[i+1].partitionID == o.partitionID {
			continue
		}
		if n := len(out); n == 0 || out[n-1].topic != o.topic {
			out = append(out, topicPartitions{topic: o.topic, epochs: []int32{}})
		}
		t := &out[len(out)-1]
		t.partitions, t.epochs = append(t.partitions, o.partition), append(t.epochs, o.epoch)
	}
	return out
}

// toAssignment converts the partitions of a record for an assignor.
func toAssignment(list []topicPartitions) assignor.Assignment {
	var out assignor.Assignment
	for _, tp := range sortedOwned(list, 0) {
		out = append(out, assignor.TopicPartitions{Topic: tp.topic, Partitions: tp.partitions})
	}
	return out
}

// fromAssignment converts a target for a record.
func fromAssignment(a assignor.Assignment) []topicPartitions {
	out := make([]topicPartitions, len(a))
	for i, tp := range a {
		out[i] = topicPartitions{topic: tp.Topic, partitions: tp.Partitions}
	}
	return out
}
