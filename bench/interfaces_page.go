package main

import (
	"fmt"
	"math"
	"strings"
)

const interfacesHead = `
## Interfaces

The table has the CPU time in milliseconds at a usual size / at ten times that size. The ratio is Weir's time over the
baseline's, and the growth is Weir's second time over its first, so up to 10 is linear.

`

func findInterfaces(all []outcome) (outcome, error) {
	return section{phases: []string{interfacesPhase}}.mergePhases(all)
}

// formatInterfaces returns the table of the rows that were measured.
func formatInterfaces(all []scene, o outcome) string {
	var table strings.Builder
	table.WriteString("| Interface | Usual size | Weir | Growth | Baseline | Its time | Ratio |\n|---|---|---|---|---|---|---|\n")
	for _, c := range all {
		for _, row := range c.rows {
			runs := o.Works[row.weir.name]
			if runs == nil {
				continue
			}
			weir, sizes := runs["weir"][0], c.sizes(scale(o.Scale))
			var times, baselineTimes, ratios []string
			for _, size := range sizes {
				times = append(times, formatTime(weir.value(size.name)))
				for _, baseline := range runs[baselineName] {
					baselineTimes = append(baselineTimes, formatTime(baseline.value(size.name)))
					ratios = append(ratios, formatRatio(weir.value(size.name), baseline.value(size.name)))
				}
			}
			var usual, growth string
			if c.size > 0 {
				usual, growth = fmt.Sprint(sizes[0].n, " ", c.unit), formatRatio(weir.value(tenfoldTime), weir.value(usualTime))
			}
			baseline, _, _ := strings.Cut(row.baseline.name, ":")
			fmt.Fprintf(&table, "| %s | %s | %s | %s | %s | %s | %s |\n", row.weir.name, usual, strings.Join(times, " / "), growth,
				baseline, strings.Join(baselineTimes, " / "), strings.Join(ratios, " / "))
		}
	}
	return table.String()
}

func formatTime(ms float64) string {
	switch {
	case math.IsNaN(ms):
		return "fails"
	case math.IsInf(ms, 0):
		return "over the time limit"
	}
	return twoDigits(ms)
}

func formatRatio(a, b float64) string {
	if ratio := a / b; ratio > 0 && !math.IsInf(ratio, 0) {
		return twoDigits(ratio)
	}
	return "-"
}
