package spelling

import "slices"

// Distance returns how many bytes must be added, removed or replaced to turn a into b. If it is
// limit or more, Distance may return any number from limit on.
func Distance(a, b string, limit int) int { return distance(a, b, limit, false) }

// DistanceWithSwaps is like Distance, but counts two swapped neighbors as one edit. That tells names
// apart which differ in little themselves, such as v2 and v3.
func DistanceWithSwaps(a, b string, limit int) int { return distance(a, b, limit, true) }

func distance(a, b string, limit int, swaps bool) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	// row has the edits from the part of a that was read to each start of b. last and before precede it.
	n := len(b) + 1
	rows := make([]int, 3*n)
	before, last, row := rows[:n], rows[n:2*n], rows[2*n:]
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before, last, row = last, row, before
		row[0] = i + 1
		for j := range len(b) {
			replaced := last[j]
			if a[i] != b[j] {
				replaced++
			}
			row[j+1] = min(replaced, row[j]+1, last[j+1]+1)
			if swaps && i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		if slices.Min(row) >= limit {
			return limit
		}
	}
	return row[len(b)]
}

// Similar returns the first of the names that differ least from a wrong one, or "" if all are quite
// different.
func Similar(wrong string, names []string) (similar string) {
	least := min(3, len(wrong)/2+1)
	for _, name := range names {
		if d := Distance(wrong, name, least); d < least {
			similar, least = name, d
		}
	}
	return similar
}
