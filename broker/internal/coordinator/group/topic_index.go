package group

import (
	"slices"

	"weir/protocol"
)

// topicIndex finds the groups that a change of topics concerns, so that its cost does not grow with
// the other groups. Like topicNames, it is derived from hard state, and changes only in a replay.
type topicIndex struct {
	shareGroups map[protocol.UUID]map[string]struct{} // those whose state has the topic
	regexGroups map[string]struct{}                   // consumer groups with a regular expression
}

func newTopicIndex() topicIndex {
	return topicIndex{map[protocol.UUID]map[string]struct{}{}, map[string]struct{}{}}
}

// updateRegexes follows a change of a group's members.
func (x topicIndex) updateRegexes(g *group) {
	if g.consumer != nil && len(g.consumer.regexes) > 0 {
		x.regexGroups[g.id] = struct{}{}
	} else {
		delete(x.regexGroups, g.id)
	}
}

// updateShare follows the replacement of a share group's state.
func (x topicIndex) updateShare(id string, old, next shareStateValue) {
	for _, t := range slices.Concat(old.initializing, old.initialized, old.deleting) {
		if delete(x.shareGroups[t.id], id); len(x.shareGroups[t.id]) == 0 {
			delete(x.shareGroups, t.id)
		}
	}
	for _, t := range slices.Concat(next.initializing, next.initialized, next.deleting) {
		if x.shareGroups[t.id] == nil {
			x.shareGroups[t.id] = map[string]struct{}{}
		}
		x.shareGroups[t.id][id] = struct{}{}
	}
}

// groupsWith returns the sorted ids of the groups that have offsets or share state for the topics.
func (m *Machine) groupsWith(topics []DeletedTopic) (ids []string) {
	names := map[string]bool{}
	for _, t := range topics {
		names[t.Name] = true
		for id := range m.index.shareGroups[t.ID] {
			ids = append(ids, id)
		}
		if n := m.names[t.Name]; n != nil {
			for g := range n.groups {
				ids = append(ids, g.id)
			}
		}
	}
	for _, offsets := range m.pending { // only open transactions
		for key := range offsets {
			if names[key.topic] {
				ids = append(ids, key.group)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
