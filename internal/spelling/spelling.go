package spelling

import "slices"

// Distance returns how many bytes must be added, removed or replaced to turn a into b. If it is
// limit or more, Distance may return any number from limit on.
func Distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	row := make([]int, len(b)+1) // the edits from the part of a that was read to each start of b
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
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
