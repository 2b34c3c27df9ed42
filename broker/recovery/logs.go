package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/broker/replica"
	"weir/controller"
	"weir/protocol"
)

// logCopy is a log on a member.
type logCopy struct {
	replica.FoundLog
	on *member
}

func (l logCopy) length() controller.LogLength {
	return controller.LogLength{LastEpoch: l.LastEpoch, End: l.End, Damaged: l.Damaged}
}

func (l logCopy) String() string { return fmt.Sprintf("%s-%d@%d", l.Topic, l.ID.Partition, l.on.Node) }

// sortLogs returns the logs of img's partitions, and all other logs by their topic.
func (all members) sortLogs(img *controller.Image) (known map[controller.PartitionID][]logCopy, unknown map[protocol.UUID][]logCopy) {
	known, unknown = map[controller.PartitionID][]logCopy{}, map[protocol.UUID][]logCopy{}
	for _, m := range all {
		for _, l := range m.Logs {
			if l.Stray || img.Partition(l.ID.Topic, l.ID.Partition) == nil {
				unknown[l.ID.Topic] = append(unknown[l.ID.Topic], logCopy{l, m})
			} else {
				known[l.ID] = append(known[l.ID], logCopy{l, m})
			}
		}
	}
	return known, unknown
}

// chooseCopies returns the usable logs of a partition that have records, the longest first, and plans to set aside
// those of other histories. A partition that the chosen history has no records of continues with another's.
func (p *Plan) chooseCopies(logs []logCopy) (usable []controller.LogCopy) {
	slices.SortStableFunc(logs, func(a, b logCopy) int { return b.length().Compare(a.length()) })
	first := logs[max(0, slices.IndexFunc(logs, func(l logCopy) bool { return !l.on.abandoned && l.End > 0 }))]
	if first.on.abandoned && first.End > 0 {
		p.Borrowed = append(p.Borrowed, first.String())
	}
	for _, l := range logs {
		switch {
		case l.on.abandoned && (!first.on.abandoned || l.End == 0) || first.End > 0 && l.on.conflictsWith(first.on):
			p.relocate(l.on, replica.Relocation{Log: l.FoundLog})
			p.SetAside = append(p.SetAside, l.String())
		case l.End > 0:
			usable = append(usable, controller.LogCopy{Broker: l.on.Node, Dir: l.Dir, LogLength: l.length()})
		}
	}
	return usable
}

func (p *Plan) relocate(on *member, r replica.Relocation) {
	p.relocations[on.Node] = append(p.relocations[on.Node], r)
}

// adopt returns img with a topic for the unknown logs that a topic name or id selects, and removes them from unknown.
// Each partition gets its largest log. The id is new, so that tiered storage keeps the old topic's objects.
func (p *Plan) adopt(img *controller.Image, unknown map[protocol.UUID][]logCopy, which string, id protocol.UUID) (*controller.Image, error) {
	selected := maps.Clone(unknown)
	maps.DeleteFunc(selected, func(id protocol.UUID, logs []logCopy) bool { return id.String() != which && logs[0].Topic != which })
	if len(selected) != 1 {
		return nil, fmt.Errorf("--adopt %q matches %d topics: specify the name or id of one that has stray logs: %s", which,
			len(selected), cmp.Or(strings.Join(describeUnknown(unknown), " "), "there are none"))
	}
	logs := slices.Collect(maps.Values(selected))[0]
	delete(unknown, logs[0].ID.Topic)
	name := img.UnusedTopicName(logs[0].Topic)
	slices.SortStableFunc(logs, func(a, b logCopy) int {
		return cmp.Or(cmp.Compare(a.ID.Partition, b.ID.Partition), cmp.Compare(b.Size, a.Size))
	})
	var brokers []int32
	for _, l := range slices.CompactFunc(logs, func(a, b logCopy) bool { return a.ID == b.ID }) {
		for len(brokers) <= int(l.ID.Partition) {
			brokers = append(brokers, l.on.Node)
		}
		p.relocate(l.on, replica.Relocation{Log: l.FoundLog, Topic: name, TopicID: id})
	}
	p.Adopted = append(p.Adopted, name)
	img, _, err := controller.Merge(img, controller.AdoptedTopic(img, name, id, brokers), img.Offset, img.Epoch)
	return img, err
}

func describeUnknown(unknown map[protocol.UUID][]logCopy) (topics []string) {
	for id, logs := range unknown {
		topics = append(topics, fmt.Sprintf("%s(%s)", logs[0].Topic, id))
	}
	slices.Sort(topics)
	return topics
}
