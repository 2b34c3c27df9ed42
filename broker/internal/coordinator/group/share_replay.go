package group

import (
	"bytes"
	"fmt"
	"slices"

	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// replayShare applies a record of type 10 to 15. A tombstone for missing state is valid, because
// compaction may have removed the earlier records.
func (m *Machine) replayShare(k *recordKey, value []byte) error {
	g := m.groups[string(k.group)]
	if value == nil {
		if g == nil || g.share == nil {
			return nil
		}
		return m.replayShareTombstone(g, k)
	}
	apply, err := decodeShare(k, value)
	if err != nil {
		return err
	}
	if g == nil {
		g = m.findOrAddGroup(k.group)
	}
	if g.share == nil {
		g.share = newShareGroup(g.id)
	}
	old := g.share.state
	apply(g.share)
	if k.kind == typeShareState {
		m.index.updateShare(g.id, old, g.share.state)
	}
	g.share.allAssigned = false
	g.share.completeVersion = -1
	return nil
}

// decodeShare decodes a value. The group changes only when the whole value is valid.
func decodeShare(k *recordKey, value []byte) (apply func(*shareGroup), err error) {
	id := string(k.member)
	switch k.kind {
	case typeShareMember:
		var v shareMemberValue
		err = v.decode(value)
		apply = func(c *shareGroup) {
			c.changeMember(id, func(next *shareMember) {
				v.topics = sortedSet(v.topics)
				next.shareMemberValue = v
			})
		}
	case typeShareMetadata:
		var v shareMetadataValue
		err = v.decode(value)
		apply = func(c *shareGroup) { c.epoch, c.metadataHash = v.epoch, v.metadataHash }
	case typeShareTarget:
		var v consumerTargetValue
		err = v.decode(value)
		apply = func(c *shareGroup) { c.assignmentEpoch, c.assignedAt = v.epoch, v.timestamp }
	case typeShareTargetMember:
		var v consumerTargetMemberValue
		err = v.decode(value)
		apply = func(c *shareGroup) { c.targets[id] = toAssignment(v.partitions) }
	case typeShareCurrent:
		var v shareCurrentValue
		err = v.decode(value)
		apply = func(c *shareGroup) {
			c.changeMember(id, func(next *shareMember) {
				next.epoch = v.epoch
				next.previousEpoch = v.previousEpoch
				next.state = v.state
				next.assigned = v.assigned
			})
		}
	case typeShareState:
		var v shareStateValue
		err = v.decode(value)
		apply = func(c *shareGroup) {
			c.state = v.sorted()
			c.hasState = true
		}
	default:
		err = wire.ErrUnknown
	}
	return apply, err
}

func (m *Machine) replayShareTombstone(g *group, k *recordKey) error {
	c := g.share
	id := string(k.member)
	switch k.kind {
	case typeShareMetadata:
		// Kafka deletes the members first. A group that still has members is not deleted.
		if len(c.members) > 0 || len(c.targets) > 0 {
			return fmt.Errorf("%w: share group %s is deleted, but has %d members and %d targets",
				protocol.ErrMalformed, g.id, len(c.members), len(c.targets))
		}
		m.index.updateShare(g.id, c.state, shareStateValue{})
		g.share = nil
		m.removeIfEmpty(g)
	case typeShareMember:
		if old := c.member(id); old != nil {
			c.countTopics(old, -1)
			c.removeMember(id)
		}
	case typeShareTarget:
		c.assignmentEpoch = -1
		c.assignedAt = 0
	case typeShareTargetMember:
		delete(c.targets, id)
	case typeShareCurrent:
		if c.member(id) != nil {
			c.changeMember(id, func(next *shareMember) {
				next.epoch = -1
				next.previousEpoch = -1
				next.assigned = nil
			})
		}
	case typeShareState:
		m.index.updateShare(g.id, c.state, shareStateValue{})
		c.state, c.hasState = shareStateValue{}, false
	}
	c.allAssigned = false
	c.completeVersion = -1
	return nil
}

// changeMember replaces a member by a changed copy. It creates the member if there is none.
func (c *shareGroup) changeMember(id string, change func(next *shareMember)) {
	next := newShareMember(id)
	if old := c.member(id); old != nil {
		c.countTopics(old, -1)
		*next = *old
	}
	c.setMember(next)
	change(next)
	next.topics = c.sharedTopics(id, next.topics, func(m *shareMember) []string { return m.topics })
	c.countTopics(next, 1)
}

func (c *shareGroup) countTopics(m *shareMember, by int32) {
	for _, t := range m.topics {
		if c.topics[t] += by; c.topics[t] == 0 {
			delete(c.topics, t)
		}
	}
}

// sorted sorts topics and partitions, and removes duplicates.
func (v shareStateValue) sorted() shareStateValue {
	for _, list := range [3]*[]shareTopic{&v.initializing, &v.initialized, &v.deleting} {
		slices.SortStableFunc(*list, func(a, b shareTopic) int {
			return bytes.Compare(a.id[:], b.id[:])
		})
		*list = slices.CompactFunc(*list, func(a, b shareTopic) bool { return a.id == b.id })
		for i := range *list {
			p := (*list)[i].partitions
			slices.Sort(p)
			(*list)[i].partitions = slices.Compact(p)
		}
	}
	return v
}
