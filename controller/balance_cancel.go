package controller

import (
	"cmp"
	"slices"

	"weir/internal/report/balance"
)

// A cancellation keeps all replicas that a move is not adding. But if an own move gets another target
// when one of its new replicas is in sync, that replica is removed like the old ones, and the metadata no
// longer shows that it was added. Keeping them all would raise the replication factor.

// hasSurplus reports whether a partition's move is removing replicas that an own move has added.
func (m *configTable) hasSurplus(t *Topic, n int32) bool {
	return m.IsOwnMove(t, n) && m.partitionsOf(t, surplusKey).has(n)
}

// cancelToTarget cancels a move, and keeps no more replicas than its target has. It prefers those that
// have all committed records, are intact, and stay on their brokers. The brokers in kept no longer leave.
//
// It drops no old replica unless a member of the ISR that is known to be intact stays.
func (c *Controller) cancelToTarget(m *Image, t *Topic, n int32, kept ...int32) (*PartitionChangeRecord, outcome) {
	e, p := c.elections(m), t.Partitions[n]
	change := e.changeOf(t, n)
	cost := func(id int32) (sum int) {
		for _, isWorse := range []bool{ // the gravest first
			!slices.Contains(p.ISR, id),
			!p.CountsAsComplete(id),
			change.isDamaged(id),
			change.isUnknown(id),
			c.healthOf(m, p, id) > balance.Lagging,
			m.isLeaving(id) && !slices.Contains(kept, id),
		} {
			if sum *= 2; isWorse {
				sum++
			}
		}
		return sum
	}
	old := slices.Clone(exclude(p.Replicas, p.Adding...))
	slices.SortStableFunc(old, func(a, b int32) int { return cmp.Compare(cost(a), cost(b)) })
	staying := min(len(old), len(p.target()))
	if best := old[:min(1, staying)]; !containsAll(p.ISR, best) ||
		slices.ContainsFunc(best, change.isDamaged) || slices.ContainsFunc(best, change.isUnknown) {
		staying = len(old)
	}
	return cancelReassignment(m, e.defaults, t, n, old[staying:]...)
}
