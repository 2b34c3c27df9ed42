package succession

import (
	"cmp"
	"slices"
)

// Health is what a voter has reported about its disks. The zero value is Unknown, so that a missing
// report never counts as a good one.
type Health int

const (
	Healthy Health = iota - 1
	Unknown        // it has not responded, or runs a version that does not watch its disks
	Slow           // a disk may be about to count as hung
	Unfit          // a disk is hung or full, or the voter must not campaign
)

// Voter is what is known about a possible successor.
type Voter struct {
	ID        int32
	Health    Health
	ReachedBy int   // the other voters that have confirmed that they can connect to it
	End       int64 // the last entry of its metadata log, as far as it is known
}

// Rank returns the voters with the best successor first: the healthiest, then the most reachable, then
// the one with the longest log, because a voter that lacks entries loses its election. It drops no
// voter, because any controller is better than none.
func Rank(voters []Voter) []Voter {
	return slices.SortedFunc(slices.Values(voters), func(a, b Voter) int {
		return cmp.Or(cmp.Compare(a.Health, b.Health), cmp.Compare(b.ReachedBy, a.ReachedBy),
			cmp.Compare(b.End, a.End), cmp.Compare(a.ID, b.ID))
	})
}
