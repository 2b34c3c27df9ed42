package group

import (
	"maps"
	"slices"

	"weir/broker/internal/coordinator"
)

// Measured has the values of a group for metrics.
type Measured struct {
	ID, Type, State string
	Members         int
	Offsets         []MeasuredOffset
	Subscribed      []string // the topics of its members; nil for a share group, which commits no offsets
}

// MeasuredOffset is a committed offset.
type MeasuredOffset struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Measure describes all groups of this partition. The reply is a []Measured, sorted by group id.
func (m *Machine) Measure(now int64, token coordinator.Token) coordinator.Effects {
	step := m.startStep(now)
	step.effects.Report = true
	list := make([]Measured, 0, len(m.groups))
	for _, id := range m.groupIDs() {
		g := m.groups[id]
		group := protocolOf(g)
		x := Measured{ID: id, Type: group.kind(), State: group.stateName(), Members: g.memberCount(), Subscribed: g.subscribed()}
		for i := range g.offsets.topics {
			topic := &g.offsets.topics[i]
			for j := range topic.partitions {
				offset, _ := m.limited(topic.name.name, &topic.partitions[j])
				x.Offsets = append(x.Offsets, MeasuredOffset{topic.name.name, topic.partitions[j].partition, offset})
			}
		}
		list = append(list, x)
	}
	step.reply(token, list)
	return step.effects
}

// subscribed returns the topics that the members are known to commit offsets for.
func (g *group) subscribed() []string {
	switch {
	case g.memberCount() == 0:
	case g.consumer != nil:
		return slices.Sorted(maps.Keys(g.consumer.topics))
	case g.streams != nil && g.streams.topology != nil:
		return slices.Sorted(maps.Keys(g.streams.topology.sources))
	case g.classic != nil && g.classic.topicsKnown:
		return slices.Clone(g.classic.topics)
	}
	return nil
}

// memberCount returns the number of members.
func (g *group) memberCount() int {
	switch {
	case g.consumer != nil:
		return len(g.consumer.members)
	case g.share != nil:
		return len(g.share.members)
	case g.streams != nil:
		return len(g.streams.members)
	case g.classic != nil:
		return len(g.classic.members)
	}
	return 0
}
