package group

import (
	"fmt"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// replayStreams applies a record of type 17 to 23. A tombstone for missing state is valid, because
// compaction may have removed the earlier records.
func (m *Machine) replayStreams(k *recordKey, value []byte) error {
	g := m.groups[string(k.group)]
	if value == nil {
		if g == nil || g.streams == nil {
			return nil
		}
		return m.replayStreamsTombstone(g, k)
	}
	apply, err := decodeStreams(k, value)
	if err != nil {
		return err
	}
	if g == nil {
		g = m.findOrAddGroup(k.group)
	}
	if g.streams == nil {
		g.streams = newStreamsGroup(g.id)
		g.classic = nil
	}
	apply(g.streams)
	return nil
}

// decodeStreams decodes a value. The group changes only when the whole value is valid.
func decodeStreams(k *recordKey, value []byte) (apply func(*streamsGroup), err error) {
	id := string(k.member)
	switch k.kind {
	case typeStreamsMetadata:
		var v streamsMetadataValue
		err = v.decode(value)
		apply = func(c *streamsGroup) { c.streamsMetadataValue = v }
	case typeStreamsMember:
		var v streamsMemberValue
		err = v.decode(value)
		apply = func(c *streamsGroup) {
			c.changeMember(id, func(next *streamsMember) { next.streamsMemberValue = v })
		}
	case typeStreamsTarget:
		var v consumerTargetValue
		err = v.decode(value)
		apply = func(c *streamsGroup) {
			c.assignmentEpoch, c.assignedAt, c.emptySince = v.epoch, v.timestamp, v.emptySince
		}
	case typeStreamsTargetMember:
		var v streamsTargetValue
		err = v.decode(value)
		apply = func(c *streamsGroup) { c.targets[id] = v.tasks }
	case typeStreamsCurrent:
		var v streamsCurrentValue
		err = v.decode(value)
		apply = func(c *streamsGroup) {
			c.changeMember(id, func(next *streamsMember) { next.streamsCurrentValue = v })
		}
	case typeStreamsTopology:
		v := &streamsTopology{}
		err = v.decode(value)
		apply = func(c *streamsGroup) {
			c.topology = v
			c.configured = nil
		}
	default:
		err = wire.ErrUnknown
	}
	return apply, err
}

func (m *Machine) replayStreamsTombstone(g *group, k *recordKey) error {
	c := g.streams
	id := string(k.member)
	switch k.kind {
	case typeStreamsMetadata:
		// Kafka deletes the members first. A group that still has members is not deleted.
		if len(c.members) > 0 || len(c.targets) > 0 {
			return fmt.Errorf("%w: streams group %s is deleted, but has %d members and %d targets",
				protocol.ErrMalformed, g.id, len(c.members), len(c.targets))
		}
		g.streams = nil
		m.removeIfEmpty(g)
	case typeStreamsMember:
		if old := c.member(id); old != nil {
			c.countMember(old, -1)
			c.removeMember(id)
		}
		if c.empty() {
			c.shutdown = "" // the shutdown is complete
		}
	case typeStreamsTarget:
		c.assignmentEpoch = -1
		c.assignedAt, c.emptySince = 0, 0
	case typeStreamsTargetMember:
		delete(c.targets, id)
	case typeStreamsCurrent:
		if c.member(id) != nil {
			c.changeMember(id, func(next *streamsMember) {
				next.streamsCurrentValue = streamsCurrentValue{
					epoch:         -1,
					previousEpoch: -1,
					state:         next.state,
				}
			})
		}
	case typeStreamsTopology:
		c.topology, c.configured = nil, nil
	}
	return nil
}

// changeMember replaces a member by a changed copy. It creates the member if there is none.
func (c *streamsGroup) changeMember(id string, change func(next *streamsMember)) {
	next := newStreamsMember(id)
	if old := c.member(id); old != nil {
		c.countMember(old, -1)
		*next = *old
	}
	c.setMember(next)
	change(next)
	c.countMember(next, 1)
}

// countMember adds a member to the derived state, or removes it.
func (c *streamsGroup) countMember(m *streamsMember, by int32) {
	if by > 0 {
		c.setInstance(m.instanceID, m.id)
	} else {
		c.removeInstance(m.instanceID, m.id)
	}
	for _, tasks := range [2]*streamsTasks{&m.assigned, &m.revoking} {
		for role, list := range tasks {
			for _, t := range list {
				c.countOwner(ownedTask{Task: t, role: role, anywhere: true}, by)
				c.countOwner(ownedTask{Task: t, role: role, process: m.process}, by)
			}
		}
	}
}

func (c *streamsGroup) countOwner(t ownedTask, by int32) {
	if c.owners[t] += by; c.owners[t] == 0 {
		delete(c.owners, t)
	}
}

// processHasTask reports whether a member of the process has the task in this role.
func (c *streamsGroup) processHasTask(t assignor.Task, role int, process string) bool {
	return c.owners[ownedTask{Task: t, role: role, process: process}] > 0
}
