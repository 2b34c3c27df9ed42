package object

import (
	"cmp"
	"slices"

	"weir/broker/internal/replication/partition"
)

// Log is what a broker knows of a partition by its own log.
type Log struct {
	Start, End int64
	Epochs     []partition.EpochStart // the leader epochs of its records, in rising order
}

// Newest returns the object that continues farthest and has the same records as the log. ok is
// false if there is none.
//
// Two logs that have a batch of the same leader epoch at the same offset are the same up to there,
// so the last batch of an object is enough to compare. An object that ends before the log starts
// has no batch in common with it. Of several such objects, the newest leader's counts.
func Newest(all []Object, log Log) (newest Object, ok bool) {
	better := func(o Object) bool {
		return !ok || o.End > newest.End || o.End == newest.End && (o.Epoch > newest.Epoch ||
			o.Epoch == newest.Epoch && compareRanks(o, newest) > 0)
	}
	for _, o := range all {
		if o.End > log.End || !better(o) {
			continue
		}
		if o.End <= log.Start {
			if first := partition.EpochAt(log.Epochs, log.Start); first >= 0 && o.Epoch > first {
				continue
			}
		} else if partition.EpochAt(log.Epochs, o.End-1) != o.Epoch {
			continue
		}
		newest, ok = o, true
	}
	return newest, ok
}

// Last returns the object with which a partition of a lost cluster ends. No broker has its log any
// more, so the newest leader epoch decides.
func Last(all []Object) (last Object, ok bool) {
	if len(all) == 0 {
		return last, false
	}
	return slices.MaxFunc(all, func(a, b Object) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.End, b.End), cmp.Compare(a.Leader, b.Leader))
	}), true
}

// NextEpoch returns the first leader epoch that no object has.
func NextEpoch(all []Object) int32 {
	next := int32(0)
	for _, o := range all {
		next = max(next, o.Epoch+1, o.Leader+1)
	}
	return next
}

// Select divides the objects of a partition. epochs are those in the index of the newest object,
// and end is its end.
//
//   - kept are the objects from which the partition is read, sorted by offset.
//   - spare are objects whose records are in others, too. Two leaders may upload the same records
//     if the first does not know yet that it has lost its partition.
//   - foreign are objects with records that are no longer part of the log, because a replica that
//     was not in sync became the leader.
//
// Every broker ranks two objects in the same way, and an object is only spare if objects of a
// higher rank have all of its records. So no record is lost if two brokers delete at the same time.
func Select(all []Object, epochs []partition.EpochStart, end int64) (kept, spare, foreign []Object) {
	all = slices.Clone(all)
	slices.SortFunc(all, compareStarts)
	var group []Object // objects that overlap
	reach := int64(-1)
	flush := func() {
		if len(group) > 1 {
			var more []Object
			group, more = dropCovered(group)
			spare = append(spare, more...)
		}
		kept = append(kept, group...)
		group = group[:0]
	}
	for _, o := range all {
		if o.End > end || partition.EpochAt(epochs, o.End-1) != o.Epoch {
			foreign = append(foreign, o)
			continue
		}
		if o.Start >= reach {
			flush()
		}
		group = append(group, o)
		reach = max(reach, o.End)
	}
	flush()
	return kept, spare, foreign
}

// dropCovered removes the objects whose records are all in objects of a higher rank.
func dropCovered(group []Object) (kept, spare []Object) {
	ranked := slices.Clone(group)
	slices.SortFunc(ranked, func(a, b Object) int { return compareRanks(b, a) })
	for _, o := range ranked {
		if isCovered(o, kept) {
			spare = append(spare, o)
			continue
		}
		kept = append(kept, o)
		slices.SortFunc(kept, compareStarts)
	}
	return kept, spare
}

// isCovered reports whether the objects in by, which are sorted by offset, have all records of o.
func isCovered(o Object, by []Object) bool {
	at := o.Start
	for _, b := range by {
		if b.Start > at {
			return false
		}
		at = max(at, b.End)
		if at >= o.End {
			return true
		}
	}
	return false
}

// maxOverlap is the largest distance in a sorted list between two objects that have the same
// offset. Objects overlap only where the leader has changed.
const maxOverlap = 8

// EndBefore returns where the objects before position i of kept end, or 0 if there are none.
func EndBefore(kept []Object, i int) int64 {
	end := int64(0)
	for _, o := range kept[max(0, i-maxOverlap):i] {
		end = max(end, o.End)
	}
	return end
}

// UpToGap returns the objects before the first offset, at or above from, that no object has. kept
// is sorted by offset.
func UpToGap(kept []Object, from int64) []Object {
	for i, o := range kept {
		if o.Start > from {
			return kept[:i]
		}
		from = max(from, o.End)
	}
	return kept
}

// Find returns the position in kept of the object that has the offset, or else that of the next
// object. It returns len(kept) after the last one. kept is sorted by offset.
func Find(kept []Object, offset int64) int {
	next, _ := slices.BinarySearchFunc(kept, offset, func(o Object, offset int64) int {
		if o.Start <= offset {
			return -1
		}
		return 1
	})
	for i := next - 1; i >= max(0, next-maxOverlap); i-- {
		if kept[i].End > offset {
			return i
		}
	}
	return next
}
