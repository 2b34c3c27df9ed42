package control

import (
	"slices"
	"strings"
)

// scope selects the topics of a group.
type scope struct {
	named    []string // if there are any, only these count
	withGone bool     // consumers that have left or disconnected count
}

// topicsOf returns the sorted topics in a scope, and sets g.remembered. docs/control.md has the rules.
func (c *Control) topicsOf(v view, g *Group, in scope) []string {
	if len(in.named) > 0 {
		return sortedSet(in.named)
	}
	var topics []string
	for _, m := range g.Members {
		topics = append(topics, m.topics...)
	}
	wanted := c.faults.Subscriptions.Of(g.Name, in.withGone)
	if len(g.Members) == 0 {
		wanted.Topics = append(wanted.Topics, wanted.Manual...)
		for tp := range g.offsets {
			topics = append(topics, tp.topic)
		}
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

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
