package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/replication/replica"
	"weir/controller"
)

// marks returns the metadata with which a member's logs were written. Directories from an earlier version or
// straight from a recovery have no marks, and may have been used with all of their metadata.
func (m *member) marks() []controller.Mark {
	if len(m.Marks) == 0 {
		return []controller.Mark{m.Mark}
	}
	return m.Marks
}

// usedHistory returns the terms up to a member's marks. Later ones have had no effect on its logs.
func (m *member) usedHistory() controller.History { return m.History.UpTo(m.marks()) }

// openMarks returns the marks of m that other's last recovery has not taken into account.
func (m *member) openMarks(other *member) []controller.Mark {
	return slices.DeleteFunc(slices.Clone(m.marks()), func(mark controller.Mark) bool {
		return slices.Contains(other.Recovery.Marks[m.Node], mark)
	})
}

// conflictsWith reports whether two members' logs were written in different histories.
func (m *member) conflictsWith(other *member) bool {
	refutes := func(a, b *member) bool {
		return slices.ContainsFunc(b.openMarks(a), func(mark controller.Mark) bool {
			return a.usedHistory().Refutes(mark) || slices.ContainsFunc(a.marks(), func(own controller.Mark) bool {
				return own.Term == mark.Term && own.ID != mark.ID
			})
		})
	}
	return m != other && (refutes(m, other) || refutes(other, m) || slices.Contains(m.forkedFrom, other))
}

func (all members) inConflict() members {
	return all.where(func(m *member) bool { return slices.ContainsFunc(all, m.conflictsWith) })
}

// chooseHistory marks the abandoned members, and returns the member with the newest metadata among the others.
func (all members) chooseHistory(prefer *int32) (*member, error) {
	all.findForks()
	if prefer != nil {
		preferred := all.find(*prefer)
		for _, m := range all {
			m.abandoned = m.conflictsWith(preferred)
		}
	}
	kept := all.where(func(m *member) bool { return !m.abandoned })
	if len(kept.inConflict()) > 0 {
		return nil, all.askForChoice()
	}
	best := slices.MaxFunc(kept, func(a, b *member) int {
		return cmp.Or(slices.Compare(kept.rank(a), kept.rank(b)), a.Compare(b.Copy))
	})
	return best, nil
}

// rank returns the term and index up to which a member's metadata agrees with everybody's logs, and 1 if that is
// all of it. Restored voters may have begun a higher term before they stopped.
func (all members) rank(m *member) []int64 {
	rank := []int64{m.Term, m.Index, 1}
	for _, other := range all {
		marks := other.openMarks(m)
		for _, t := range m.History {
			if t.AfterOffset < rank[1] && slices.ContainsFunc(marks, controller.History{t}.Refutes) {
				rank = []int64{int64(t.AfterTerm), t.AfterOffset, 0}
			}
		}
	}
	return rank
}

const timeFormat = "2006-01-02 15:04:05 UTC"

// newestLog returns the log with the highest timestamp, or the zero value. It skips the topics that a cluster writes
// to without any client.
func (all members) newestLog() (newest replica.FoundLog) {
	for _, m := range all {
		for _, l := range m.Logs {
			if _, isInternal := controller.InternalTopics[l.Topic]; !isInternal && l.Topic != "_schemas" && l.NewestMs > newest.NewestMs {
				newest = l
			}
		}
	}
	return newest
}

func describeNewest(l replica.FoundLog) string {
	if l.NewestMs <= 0 {
		return "no record with a timestamp is known"
	}
	return fmt.Sprintf("the newest record is from %s, in %s-%d", time.UnixMilli(l.NewestMs).UTC().Format(timeFormat), l.Topic, l.ID.Partition)
}

// describeHistories returns a line for each history, the continuing one first, or nil if none is abandoned.
func (all members) describeHistories() (lines []string) {
	kept, rest := all.where(func(m *member) bool { return !m.abandoned }), all.where(func(m *member) bool { return m.abandoned })
	if len(rest) == 0 {
		return nil
	}
	lines = []string{fmt.Sprintf("Nodes %v continue: %s.", kept.ids(), describeNewest(kept.newestLog()))}
	for len(rest) > 0 {
		history := rest.where(func(m *member) bool { return !m.conflictsWith(rest[0]) })
		line := fmt.Sprintf("Nodes %v are abandoned: %s.", history.ids(), describeNewest(history.newestLog()))
		if history.newestLog().NewestMs > kept.newestLog().NewestMs {
			line += fmt.Sprintf(" That is NEWER: if clients have used this history last, decline, and use --prefer %d.", rest[0].Node)
		}
		lines, rest = append(lines, line), rest.where(rest[0].conflictsWith)
	}
	return lines
}

func (all members) askForChoice() error {
	var text strings.Builder
	for _, m := range all.inConflict() {
		var offsets int64
		for _, l := range m.Logs {
			offsets += l.End
		}
		changed := "at a recovery or snapshot"
		if !m.Changed.IsZero() {
			changed = m.Changed.UTC().Format(timeFormat)
		}
		fmt.Fprintf(&text, "\n  node %d differs from %v; metadata last changed %s; its end offsets add up to %d; %s", m.Node,
			all.where(m.conflictsWith).ids(), changed, offsets, describeNewest(members{m}.newestLog()))
	}
	return fmt.Errorf("the nodes have different histories, which cannot be ordered. Nothing was changed. Add --prefer NODE "+
		"with one of these nodes to continue its history; the logs of the others are kept as stray logs:%s", &text)
}
