package console

import (
	"strings"

	"weir/internal/net/httpmemory"
)

// line is a line of a text, or a note about lines that are left out.
type line struct {
	Text           string
	Added, Removed bool
	Skipped        int // lines that are equal in both texts and not shown
}

const (
	shownAround = 3       // equal lines before and after a difference
	maxTable    = 4 << 20 // of pairs of lines that are compared
)

// compareLines returns what changes from one text to another.
func compareLines(before, after string) []line {
	old := strings.Split(before, "\n")
	latest := strings.Split(after, "\n")
	start := 0
	for start < min(len(old), len(latest)) && old[start] == latest[start] {
		start++
	}
	end := 0
	for end < min(len(old), len(latest))-start && old[len(old)-1-end] == latest[len(latest)-1-end] {
		end++
	}
	var all []line
	for _, text := range old[:start] {
		all = append(all, line{Text: text})
	}
	all = append(all, compareMiddle(old[start:len(old)-end], latest[start:len(latest)-end])...)
	for _, text := range old[len(old)-end:] {
		all = append(all, line{Text: text})
	}
	return skipEqual(all)
}

// compareMiddle compares lines by their longest common sequence. If that takes too much memory, all
// lines count as different.
func compareMiddle(old, latest []string) (all []line) {
	width := len(latest) + 1
	isLarge := (len(old)+1)*width > httpmemory.Scale(maxTable)
	var common []int32 // for each pair of positions, the length of the sequence from there on
	if !isLarge {
		common = make([]int32, (len(old)+1)*width)
		for i := len(old) - 1; i >= 0; i-- {
			for j := len(latest) - 1; j >= 0; j-- {
				if old[i] == latest[j] {
					common[i*width+j] = common[(i+1)*width+j+1] + 1
				} else {
					common[i*width+j] = max(common[(i+1)*width+j], common[i*width+j+1])
				}
			}
		}
	}
	i := 0
	j := 0
	for i < len(old) || j < len(latest) {
		switch {
		case !isLarge && i < len(old) && j < len(latest) && old[i] == latest[j]:
			all = append(all, line{Text: old[i]})
			i++
			j++
		case i < len(old) && (isLarge || j == len(latest) || common[(i+1)*width+j] >= common[i*width+j+1]):
			all = append(all, line{Text: old[i], Removed: true})
			i++
		default:
			all = append(all, line{Text: latest[j], Added: true})
			j++
		}
	}
	return all
}

// skipEqual leaves out lines that are far from any difference.
func skipEqual(all []line) (shown []line) {
	isNear := make([]bool, len(all))
	for i, l := range all {
		if l.Added || l.Removed {
			for near := max(0, i-shownAround); near <= min(len(all)-1, i+shownAround); near++ {
				isNear[near] = true
			}
		}
	}
	for i := 0; i < len(all); i++ {
		if isNear[i] {
			shown = append(shown, all[i])
			continue
		}
		skipped := line{}
		for i < len(all) && !isNear[i] {
			skipped.Skipped++
			i++
		}
		i--
		shown = append(shown, skipped)
	}
	return shown
}
