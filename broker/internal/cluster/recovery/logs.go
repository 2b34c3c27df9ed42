package recovery

import (
	"fmt"
	"slices"

	"weir/broker/internal/replication/replica"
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

// foundLogs has the logs of the metadata's partitions, and all other logs by their topic.
type foundLogs struct {
	known   map[controller.PartitionID][]logCopy
	unknown map[protocol.UUID][]logCopy
}

func (all members) sortLogs(img *controller.Image) foundLogs {
	known, unknown := map[controller.PartitionID][]logCopy{}, map[protocol.UUID][]logCopy{}
	for _, m := range all {
		for _, l := range m.Logs {
			if l.Stray || img.Partition(l.ID.Topic, l.ID.Partition) == nil {
				unknown[l.ID.Topic] = append(unknown[l.ID.Topic], logCopy{l, m})
			} else {
				known[l.ID] = append(known[l.ID], logCopy{l, m})
			}
		}
	}
	return foundLogs{known, unknown}
}

// chooseCopies returns the usable logs of a partition that have records, the longest first, and plans to keep other
// histories' logs as stray logs. A partition that the chosen history has no records of continues with another's.
func (p *Plan) chooseCopies(logs []logCopy) (usable []logCopy) {
	if len(logs) == 0 {
		return nil
	}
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
			usable = append(usable, l)
		}
	}
	return usable
}

func (p *Plan) relocate(on *member, r replica.Relocation) {
	p.relocations[on.Node] = append(p.relocations[on.Node], r)
}

func (found foundLogs) describeUnknown() (topics []string) {
	for id, logs := range found.unknown {
		topics = append(topics, fmt.Sprintf("%s(%s)", logs[0].Topic, id))
	}
	slices.Sort(topics)
	return topics
}
