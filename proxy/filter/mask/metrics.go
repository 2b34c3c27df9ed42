package mask

import (
	"strings"

	"weir/proxy/filter"
)

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	for i := range f.rules {
		add(filter.RuleMatches("mask", i+1, f.rules[i].matches.Load()))
		for text, n := range f.rules[i].pathMatches {
			add(filter.Metric{
				Name: "path_matches_total", Help: "Fields that a path of a mask rule has matched.",
				Label: "path", LabelValue: strings.ToValidUTF8(text, "?"), Rule: i + 1, Value: float64(n.Load()),
			})
		}
	}
}

// countMatches adds the matches in a partition to the metrics.
func (m *masks) countMatches() {
	for _, r := range m.rules {
		r.matches.Add(1)
	}
	for _, paths := range [][]path{m.key, m.value} {
		for i := range paths {
			paths[i].total.Add(int64(paths[i].matches))
			paths[i].matches = 0
		}
	}
}
