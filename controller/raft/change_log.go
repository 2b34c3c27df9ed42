package raft

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"weir/controller"
)

const (
	// changeLogPause is the least time between two bursts of lines. Leaders report their partitions
	// in many small batches, which only make a summary together.
	changeLogPause = 5 * time.Second
	// maxChangeLines is how many changes of one kind and reason get a line each.
	maxChangeLines = 5
)

// changeLog logs committed changes of partitions. The first batch after a quiet time is logged
// immediately, and later ones together after changeLogPause.
type changeLog struct {
	log *slog.Logger

	mu     sync.Mutex
	groups []*changeGroup // not logged yet, in the order of their first change
	pause  *time.Timer    // nil in a quiet time
	closed bool
}

// changeGroup is the changes with the same kind and reason.
type changeGroup struct {
	first []controller.Change // at most maxChangeLines
	count int
}

func (c *changeLog) add(changes []controller.Change) {
	if len(changes) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, change := range changes {
		if change.Planned {
			(&changeGroup{[]controller.Change{change}, 1}).write(c.log)
			continue
		}
		g := c.groupOf(change)
		if g.count++; g.count <= maxChangeLines {
			g.first = append(g.first, change)
		}
	}
	if c.pause == nil {
		c.flush()
	}
}

func (c *changeLog) groupOf(change controller.Change) *changeGroup {
	for _, g := range c.groups {
		if g.first[0].Kind == change.Kind && g.first[0].Reason == change.Reason {
			return g
		}
	}
	c.groups = append(c.groups, &changeGroup{})
	return c.groups[len(c.groups)-1]
}

// flush logs the groups, and begins a pause if there were any. The caller holds mu.
func (c *changeLog) flush() {
	c.pause = nil
	if len(c.groups) > 0 && !c.closed {
		c.pause = time.AfterFunc(changeLogPause, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.flush()
		})
	}
	for _, g := range c.groups {
		g.write(c.log)
	}
	c.groups = nil
}

// close logs what is left. Later changes are logged immediately.
func (c *changeLog) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.pause != nil {
		c.pause.Stop()
	}
	c.flush()
}

func (g *changeGroup) write(log *slog.Logger) {
	kind, reason := g.first[0].Kind, g.first[0].Reason
	level := slog.LevelInfo
	if kind == controller.UncleanElection || kind == controller.LeaderLost ||
		kind == controller.StartedEmpty || kind == controller.StartedShorter {
		level = slog.LevelWarn
	}
	var names []string
	for _, c := range g.first {
		name := fmt.Sprintf("%s-%d", c.Topic, c.Partition)
		names = append(names, name)
		if g.count <= maxChangeLines {
			log.Log(context.Background(), level, string(kind), "partition", name, "reason", reason,
				"leader", transition(c.Old.Leader, c.New.Leader), "isr", transition(c.Old.ISR, c.New.ISR),
				"replicas", transition(c.Old.Replicas, c.New.Replicas), "leaderEpoch", c.New.LeaderEpoch)
		}
	}
	if g.count > maxChangeLines {
		log.Log(context.Background(), level, string(kind), "partitions", g.count, "reason", reason,
			"first", strings.Join(names, ","))
	}
}

// transition returns "1->2" for a value that has changed, and "1" for one that has not.
func transition[T any](old, now T) string {
	from, to := fmt.Sprint(old), fmt.Sprint(now)
	if from != to {
		to = from + "->" + to
	}
	return strings.ReplaceAll(to, " ", ",")
}
