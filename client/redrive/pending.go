package redrive

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"weir/client/fetch"
)

// pending is a set of offsets that are still to be returned, as disjoint ranges in ascending order.
// next and skipTo require that the last range is endless.
type pending []fetch.Range

func pendingFrom(offset int64) pending { return pending{{From: offset, To: math.MaxInt64}} }

func (p pending) next() int64 { return p[len(p)-1].From }

// skipTo removes the offsets before one, in place.
func (p *pending) skipTo(offset int64) {
	for (*p)[0].To <= offset {
		*p = (*p)[1:]
	}
	(*p)[0].From = max((*p)[0].From, offset)
}

// countBefore returns the number of pending offsets before end.
func (p pending) countBefore(end int64) (n int64) {
	for _, r := range p {
		n += max(0, min(r.To, end)-r.From)
	}
	return n
}

func (p pending) has(offset int64) bool {
	i := sort.Search(len(p), func(i int) bool { return p[i].To > offset })
	return i < len(p) && p[i].From <= offset
}

// add appends a range that does not start before the last one.
func (p *pending) add(r fetch.Range) {
	switch last := len(*p) - 1; {
	case r.From >= r.To:
	case last >= 0 && (*p)[last].To >= r.From:
		(*p)[last].To = max((*p)[last].To, r.To)
	default:
		*p = append(*p, r)
	}
}

// with returns the union, without empty or adjacent ranges.
func (p pending) with(other pending) (union pending) {
	all := slices.Concat(p, other)
	slices.SortFunc(all, func(a, b fetch.Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range all {
		union.add(r)
	}
	return union
}

// without returns the difference, without empty or adjacent ranges.
func (p pending) without(other pending) (rest pending) {
	for _, r := range p {
		for len(other) > 0 && other[0].From < r.To {
			rest.add(fetch.Range{From: r.From, To: other[0].From})
			if r.From = max(r.From, other[0].To); r.From >= r.To {
				break
			}
			other = other[1:]
		}
		rest.add(r)
	}
	return rest
}
