package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
	return m != other && (refutes(m, other) || refutes(other, m))
}

func (all members) inConflict() members {
	return all.where(func(m *member) bool { return slices.ContainsFunc(all, m.conflictsWith) })
}

// chooseHistory marks the abandoned members, and returns the member with the newest metadata among the others.
func (all members) chooseHistory(prefer *int32) (*member, error) {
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

func (all members) askForChoice() error {
	var text strings.Builder
	for _, m := range all.inConflict() {
		var offsets int64
		for _, l := range m.Logs {
			offsets += l.End
		}
		changed := "at a recovery or snapshot"
		if !m.Changed.IsZero() {
			changed = m.Changed.UTC().Format("2006-01-02 15:04:05 UTC")
		}
		fmt.Fprintf(&text, "\n  node %d differs from %v; metadata last changed %s; its end offsets add up to %d", m.Node,
			all.where(m.conflictsWith).ids(), changed, offsets)
	}
	return fmt.Errorf("the nodes have different histories, which cannot be ordered. Nothing was changed. Add --prefer NODE "+
		"with one of these nodes to continue its history; the logs of the others are kept as stray logs:%s", &text)
}
