package recovery

import (
	"slices"

	"weir/broker/internal/replication/replica"
	"weir/controller"
)

// Marks do not follow every change of the metadata, and clients can write without any. So nodes that a recovery has
// excluded may have continued with the same marks. Only the logs show that, because a recovery skips leader epochs.

// findForks sets forkedFrom. One forked log separates all members of the two generations, also those without logs.
func (all members) findForks() {
	for _, m := range all {
		excluded := all.where(m.excludes)
		for _, other := range excluded {
			if slices.Contains(m.forkedFrom, other) || !other.continuesBeyond(m) {
				continue
			}
			for _, a := range all.where(m.sharesGeneration) {
				for _, b := range excluded.where(other.sharesGeneration) {
					a.forkedFrom, b.forkedFrom = append(a.forkedFrom, b), append(b.forkedFrom, a)
				}
			}
		}
	}
}

// sharesGeneration is false for a member without metadata, whose generation is unknown.
func (m *member) sharesGeneration(other *member) bool {
	return m.Index > 0 && other.Index > 0 && m.Recovery.Generation == other.Recovery.Generation
}

// excludes reports whether two members are of different generations, and no recovery has kept the logs of both.
func (m *member) excludes(other *member) bool {
	keeps := func(a, b *member) bool {
		_, isKept := a.Recovery.Marks[b.Node]
		return isKept && a.Recovery.Admits(b.Survivor(), b.Recovery.Generation)
	}
	return m.Index > 0 && other.Index > 0 && !m.sharesGeneration(other) && !keeps(m, other) && !keeps(other, m)
}

// continuesBeyond reports whether m has records that it would truncate to follow other's writes since a recovery.
func (m *member) continuesBeyond(other *member) bool {
	skips := map[controller.PartitionID][]replica.EpochSkip{}
	for _, l := range other.Logs {
		skips[l.ID] = append(skips[l.ID], l.Skips...)
	}
	return slices.ContainsFunc(m.Logs, func(l replica.FoundLog) bool {
		return l.End > 0 && l.LastEpoch >= 0 && slices.ContainsFunc(skips[l.ID], func(s replica.EpochSkip) bool {
			predates := controller.SkipsBefore(l.LastEpoch) < controller.SkipsBefore(s.To)
			return predates && (l.End > s.Offset || s.From >= 0 && l.LastEpoch > s.From)
		})
	})
}
