package main

import (
	"maps"
	"math"
	"slices"
	"strconv"
)

// figure is a line of the table.
type figure struct {
	work, name     string
	higherIsBetter bool // larger values are better
	// the bar: the maximum of Weir's value divided by Kafka's, or the minimum if higherIsBetter is
	// set
	ratio float64
	// replaces ratio: Weir's value must be below limit; a figure with neither of them has no bar
	limit float64
	// the quantile of the runs to compare, where 1 is the worst run; 0 compares the best runs
	quantile float64
	// if set, the value is name divided by divisor, both of the same broker, and ratio limits it
	// whatever Kafka's value is
	divisor string
	// Kafka is not measured, or its value does not matter
	weirOnly bool
}

// findValues returns the values of both brokers, or NaN for what was not measured.
func (f figure) findValues(all []outcome) (kafka, ours float64) {
	kafka, ours = math.NaN(), math.NaN()
	for _, o := range all {
		if runs := o.Works[f.work]; runs != nil {
			kafka = f.valueOf(runs["kafka"])
			ours = f.valueOf(runs["weir"])
		}
	}
	return kafka, ours
}

// valueOf returns the value of the figure for some runs, or NaN if there are no runs.
func (f figure) valueOf(runs []result) float64 {
	if f.quantile > 0 && len(runs) > 0 {
		return f.quantileOfRuns(runs)
	}
	if f.divisor != "" {
		return f.bestValue(runs, f.name) / f.bestValue(runs, f.divisor)
	}
	return f.bestValue(runs, f.name)
}

// quantileOfRuns divides the values of each run by each other, if the figure is a quotient.
func (f figure) quantileOfRuns(runs []result) float64 {
	var values []float64
	for _, r := range runs {
		v := r.value(f.name)
		if f.divisor != "" {
			v /= r.value(f.divisor)
		}
		values = append(values, v)
	}
	return quantile(values, f.quantile)
}

func (f figure) bestValue(runs []result, name string) float64 {
	if len(runs) == 0 {
		return math.NaN()
	}
	best := runs[0].value(name)
	for _, r := range runs[1:] {
		if v := r.value(name); f.higherIsBetter == (v > best) {
			best = v
		}
	}
	return best
}

func (f figure) hasBar() bool { return f.ratio > 0 || f.limit > 0 }

// meetsBar reports whether the figure meets its bar.
func (f figure) meetsBar(kafka, ours float64) bool {
	switch {
	case f.divisor != "" && f.higherIsBetter:
		return ours >= f.ratio
	case f.divisor != "":
		return ours <= f.ratio
	case f.limit > 0:
		return ours < f.limit
	case f.higherIsBetter:
		return ours >= f.ratio*kafka
	}
	return ours <= f.ratio*kafka
}

// bar returns the bar as text.
func (f figure) bar() string {
	switch {
	case !f.hasBar():
		return "-"
	case f.divisor != "" && f.higherIsBetter:
		return ">= " + number(f.ratio)
	case f.divisor != "":
		return "<= " + number(f.ratio)
	case f.limit > 0:
		return "< " + number(f.limit)
	case f.higherIsBetter:
		return ">= " + number(f.ratio) + " x"
	}
	return "<= " + number(f.ratio) + " x"
}

// number formats v with three significant digits.
func number(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case math.Abs(v) >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

// title returns the name of the figure in the table.
func (f figure) title() string {
	title := f.name
	if f.divisor != "" {
		title += " over " + f.divisor
	}
	switch {
	case f.quantile == 1:
		return title + ", worst"
	case f.quantile > 0:
		return title + ", p" + number(100*f.quantile)
	}
	return title
}

func sortedNames(r result) []string { return slices.Sorted(maps.Keys(r)) }
