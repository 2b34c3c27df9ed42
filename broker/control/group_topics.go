package control

import (
	"slices"
	"strings"

	"weir/broker/fault"
)

// scope selects the topics of a group.
type scope struct {
	named    []string // if there are any, only these count
	withGone bool     // consumers that have left or disconnected count
}

// topicsOf returns the sorted topics in a scope, and sets g.remembered. Unless the scope names them,
// they are the topics of:
//
//   - the members, including new matches of a KIP-848 pattern, and new topics that they have not noticed;
//   - consumers that an eviction, rebalance, rewind, reset or timeout has removed, until they rejoin, leave
//     or disconnect;
//   - with withGone, consumers that have left or disconnected, until a reset or until a new consumer joins;
//   - the committed offsets, if the group has no members;
//   - the offsets that a client with manual assignment has fetched, if no consumer has joined, until a reset
//     after it has disconnected.
//
// docs/reference/control.md and the package comment list the cases in which a test must name its topics.
func (v view) topicsOf(g *Group, in scope) []string {
	if len(in.named) > 0 {
		return sortedSet(in.named)
	}
	var topics []string
	for _, m := range g.Members {
		topics = append(topics, m.topics...)
	}
	wanted := v.control.faults.Subscriptions.Of(g.Name, in.withGone)
	if len(g.Members) == 0 {
		wanted.Topics = append(wanted.Topics, wanted.Manual...)
		for tp := range g.offsets {
			topics = append(topics, tp.topic)
		}
	}
	for _, u := range v.unnoticed(g.Name, in.withGone) {
		topics = append(topics, u.Topic)
	}
	for _, pattern := range wanted.Patterns {
		for t := range v.Topics() {
			if !strings.HasPrefix(t.Name, "__") && pattern.MatchString(t.Name) {
				wanted.Topics = append(wanted.Topics, t.Name)
			}
		}
	}
	g.remembered = slices.DeleteFunc(sortedSet(wanted.Topics), func(topic string) bool {
		return v.Topic(topic) == nil || slices.Contains(topics, topic)
	})
	return sortedSet(append(topics, g.remembered...))
}

// unnoticed returns the existing topics that members of a group, or of all groups, have yet to join with.
func (v view) unnoticed(group string, withGone bool) []fault.Unnoticed {
	return slices.DeleteFunc(v.control.faults.Subscriptions.Unnoticed(group, withGone, v.server.Now()), func(u fault.Unnoticed) bool {
		return v.Topic(u.Topic) == nil
	})
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
