package share

import (
	"cmp"
	"slices"
)

// isNewer reports whether a is newer than b. A record's deliveries never decrease, and the states
// after a delivery have higher numbers.
func isNewer(a, b Batch) bool {
	if a.Count != b.Count {
		return a.Count > b.Count
	}
	return a.State > b.State
}

// mergeBatches updates the batches in known with those in fresh, leaves out the records before
// start, and appends the result to out. If both lists cover an offset, the newer batch wins (see
// isNewer). The batches of known and of the result are disjoint and ascending. Those of fresh may
// be in any order. mergeBatches changes both lists, which must not share memory with out.
func mergeBatches(out, known, fresh []Batch, start int64) []Batch {
	fresh = slices.DeleteFunc(fresh, func(b Batch) bool {
		return b.Last < b.First || b.Last < start
	})
	if !slices.IsSortedFunc(fresh, func(a, b Batch) int { return cmp.Compare(a.First, b.First) }) {
		slices.SortFunc(fresh, func(a, b Batch) int { return cmp.Compare(a.First, b.First) })
	}
	for i := 1; i < len(fresh); i++ {
		if fresh[i].First <= fresh[i-1].Last { // rare
			half := len(fresh) / 2
			fresh = mergeBatches(nil, mergeBatches(nil, nil, fresh[:half], start),
				mergeBatches(nil, nil, fresh[half:], start), start)
			break
		}
	}
	for len(known) > 0 || len(fresh) > 0 {
		switch {
		case len(fresh) == 0 || len(known) > 0 && known[0].Last < fresh[0].First:
			out = appendBatch(out, known[0], start)
			known = known[1:]
		case len(known) == 0 || fresh[0].Last < known[0].First:
			out = appendBatch(out, fresh[0], start)
			fresh = fresh[1:]
		default:
			a := known[0]
			b := fresh[0]
			both := b
			if isNewer(a, b) {
				both = a
			}
			// the part before the overlap, the overlap, and the rest of one batch
			if first := max(a.First, b.First); min(a.First, b.First) < first {
				before := a
				if b.First < a.First {
					before = b
				}
				before.Last = first - 1
				out = appendBatch(out, before, start)
				both.First = first
			}
			both.First = max(a.First, b.First)
			both.Last = min(a.Last, b.Last)
			out = appendBatch(out, both, start)
			if a.Last > both.Last {
				known[0].First = both.Last + 1
			} else {
				known = known[1:]
			}
			if b.Last > both.Last {
				fresh[0].First = both.Last + 1
			} else {
				fresh = fresh[1:]
			}
		}
	}
	return out
}

// appendBatch appends a batch without the records before start. It extends the last batch if it
// can.
func appendBatch(out []Batch, b Batch, start int64) []Batch {
	if b.First = max(b.First, start); b.First > b.Last {
		return out
	}
	if n := len(out); n > 0 {
		if last := &out[n-1]; last.Last+1 == b.First && last.State == b.State &&
			last.Count == b.Count {
			last.Last = b.Last
			return out
		}
	}
	return append(out, b)
}
