package filter

import (
	"reflect"
	"slices"
)

// Successor is a Filter that continues the work of the filter that it replaces when the proxy gets
// a new configuration.
type Successor interface {
	// Succeed is called before the filter sees the first exchange. old has the type of the filter,
	// and can still have exchanges in progress.
	Succeed(old Filter)
}

// MultiSuccessor is a Filter that chooses its predecessors itself, whatever their position.
type MultiSuccessor interface {
	// SucceedAll is called instead of Successor.Succeed, with all filters of the old chain. Other new
	// filters get the same ones.
	SucceedAll(old []Filter)
}

// Succeed lets the filters of a new chain continue the work of those in the old one. If there are
// several Successors of a type, the first continues the first.
func (c *Chain) Succeed(old *Chain) {
	isTaken := make([]bool, len(old.filters))
	for _, f := range c.filters {
		if s, ok := f.(MultiSuccessor); ok {
			s.SucceedAll(slices.Clone(old.filters))
			continue
		}
		s, ok := f.(Successor)
		if !ok {
			continue
		}
		for i, before := range old.filters {
			if !isTaken[i] && reflect.TypeOf(before) == reflect.TypeOf(f) {
				isTaken[i] = true
				s.Succeed(before)
				break
			}
		}
	}
}

// SucceedOthers lets the MultiSuccessors of a new cluster's chain continue the work of filters in
// clusters that are gone, because one of these may be the same cluster with another name or address.
func (c *Chain) SucceedOthers(gone []*Chain) {
	var old []Filter
	for _, chain := range gone {
		old = append(old, chain.filters...)
	}
	for _, f := range c.filters {
		if s, ok := f.(MultiSuccessor); ok {
			s.SucceedAll(slices.Clone(old))
		}
	}
}

// Metered is a Filter with metrics of its own.
type Metered interface {
	// Metrics calls add with the current value of each metric.
	Metrics(add func(Metric))
}

// Metric is a counter, or a gauge, of a filter. The proxy adds the name of the cluster.
type Metric struct {
	Name, Help        string // the name has no prefix
	Label, LabelValue string // optional
	Value             float64
	IsGauge           bool
	// Rule is the position of a rule in its filter, from 1, or 0 for a metric of the whole filter.
	// For a rule, the chain sets Filter to the position of the filter, from 1.
	Rule, Filter int
}

// RuleMatches returns the metric that counts the matches of a rule. kind is the name of its filter.
func RuleMatches(kind string, rule int, count int64) Metric {
	return Metric{
		Name: "rule_matches_total", Help: "Times that a rule has matched.",
		Label: "type", LabelValue: kind, Rule: rule, Value: float64(count),
	}
}

// Metrics calls add with the metrics of all filters.
func (c *Chain) Metrics(add func(Metric)) {
	for i, f := range c.filters {
		if m, ok := f.(Metered); ok {
			m.Metrics(func(one Metric) {
				if one.Rule > 0 {
					one.Filter = i + 1
				}
				add(one)
			})
		}
	}
}
