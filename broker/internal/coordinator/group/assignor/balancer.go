package assignor

import (
	"cmp"
	"slices"
)

// balancer finds the subscribers of a topic with the fewest and with the most partitions, without
// sorting them again after each move. It sorts them once, in reset, and keeps a range of equal
// level at each end. The members in [0, lowEnd) get one partition each. Then their level increases
// by one, and the range grows by the members that already are at the new level. The members in
// [highStart, highEnd) give partitions in the same way.
type balancer struct {
	size    []int // number of partitions by member
	members []int32

	lowEnd, lowNext, lowLevel               int
	highStart, highEnd, highNext, highLevel int
}

// isLevel reports whether the sizes of the members differ by at most one.
func (b *balancer) isLevel(members []int32) bool {
	lo, hi := b.size[members[0]], b.size[members[0]]
	for _, m := range members[1:] {
		lo = min(lo, b.size[m])
		hi = max(hi, b.size[m])
	}
	return hi-lo <= 1
}

// reset starts with a new list of at least one member.
func (b *balancer) reset(members []int32) {
	b.members = append(b.members[:0], members...)
	slices.SortFunc(b.members, func(x, y int32) int {
		return cmp.Or(cmp.Compare(b.size[x], b.size[y]), cmp.Compare(x, y))
	})
	n := len(b.members)
	b.lowEnd = 0
	b.lowNext = 0
	b.lowLevel = b.size[b.members[0]] - 1
	b.highStart = n
	b.highEnd = n
	b.highNext = n - 1
	b.highLevel = b.size[b.members[n-1]] + 1
}

// nextReceiver returns the member that gets the next partition.
func (b *balancer) nextReceiver() int32 {
	if b.lowNext >= b.lowEnd {
		b.lowLevel++
		for b.lowEnd < len(b.members) && b.size[b.members[b.lowEnd]] == b.lowLevel {
			b.lowEnd++
		}
		b.lowNext = 0
	}
	m := b.members[b.lowNext]
	b.lowNext++
	return m
}

// nextGiver returns the member that gives the next partition. It must have a partition of the
// topic. The result is -1 if there is no such member.
func (b *balancer) nextGiver(has func(m int32) bool) int32 {
	for {
		if b.highNext < b.highStart {
			if b.highEnd <= b.highStart && b.highStart > 0 {
				// The range is empty: continue at the level of the next member below.
				b.highLevel = b.size[b.members[b.highStart-1]]
			} else {
				b.highLevel--
			}
			for b.highStart > 0 && b.size[b.members[b.highStart-1]] == b.highLevel {
				b.highStart--
			}
			b.highNext = b.highEnd - 1
		}
		if b.highNext < 0 {
			return -1
		}
		m := b.members[b.highNext]
		if has(m) {
			b.highNext--
			return m
		}
		// The member has no partition of this topic. Remove it from the range by a swap with the
		// last one.
		b.members[b.highNext] = b.members[b.highEnd-1]
		b.members[b.highEnd-1] = m
		b.highEnd--
		b.highNext--
	}
}

// isBalanced reports whether another move would be of no use.
func (b *balancer) isBalanced() bool { return b.highLevel-b.lowLevel <= 1 }
