package flags

import (
	"cmp"
	"slices"
	"strings"
)

// mostDifferent is the distance from which a name is no longer suggested.
const mostDifferent = 7

// suggest names the options or sub-commands that the user may have meant.
func (e *ParserError) suggest() string {
	type candidate struct {
		name     string
		distance int
	}
	var all []candidate
	add := func(word, name, body string) {
		c := candidate{name, 0}
		if !strings.HasPrefix(body, word) {
			c.distance = distance(word, body)
		}
		all = append(all, c)
	}
	switch word := strings.TrimLeft(e.unknown, "-"); {
	case word == "":
	case word == e.unknown:
		for _, name := range e.parser.names() {
			add(word, name, name)
		}
	case len(word) > 1:
		for _, a := range e.parser.args {
			for _, f := range a.flags {
				if body := strings.TrimLeft(f, "-"); len(body) > 1 {
					add(word, f, body)
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(a.distance-b.distance, strings.Compare(a.name, b.name))
	})
	if len(all) == 0 || all[0].distance >= mostDifferent {
		return ""
	}
	text := "\nDid you mean:\n"
	for _, c := range all {
		if c.distance == all[0].distance {
			text += "\t" + c.name + "\n"
		}
	}
	return text
}

// The costs of turning one word into another. Swapped letters cost nothing.
const (
	replaceCost = 2
	addCost     = 1
	removeCost  = 4
)

// distance returns the cost of turning a into b.
func distance(a, b string) int {
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			d := last[j]
			if a[i] != b[j] {
				d += replaceCost
				if i > 0 && j > 0 && a[i-1] == b[j] && a[i] == b[j-1] {
					d = min(d, before[j-1])
				}
			}
			row[j+1] = min(d, last[j+1]+removeCost, row[j]+addCost)
		}
		before = last
		last = row
	}
	return last[len(b)]
}
