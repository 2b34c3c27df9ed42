package mask

import (
	"strings"
	"time"

	"weir/proxy/filter"
)

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	for i := range f.rules {
		add(filter.RuleMatches("mask", i+1, f.rules[i].matches.Load()))
		add(filter.Metric{
			Name: "unreadable_records_total", Help: "Fetched records that a mask rule could not mask.",
			Rule: i + 1, Value: float64(f.rules[i].unreadable.Load()),
		})
		for text, n := range f.rules[i].pathMatches {
			add(filter.Metric{
				Name: "path_matches_total", Help: "Fields that a path of a mask rule has matched.",
				Label: "path", LabelValue: strings.ToValidUTF8(text, "?"), Rule: i + 1, Value: float64(n.Load()),
			})
		}
	}
}

// reportFailures counts the records of a partition that cannot be masked, and logs once a minute for each topic.
func (f *Filter) reportFailures(all *masks, partition int32) {
	total := all.rules[0].unreadable.Add(int64(all.failures.count))
	if f.logged.IsNew(time.Now(), time.Minute, all.topic.broker) {
		f.log.Warn("records cannot be masked", "unreadable", f.unreadable, "topic", all.topic.broker, "partition", partition,
			"records", all.failures.count, "total", total, "offset", all.failures.offset, "reason", all.failures.why)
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
