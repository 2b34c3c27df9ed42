package telemetry

import (
	"cmp"
	"slices"
	"strings"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"
)

// Limits on what the broker stores of one push. A client usually has a few hundred metrics with
// short names.
const (
	maxSeries = 5000
	maxText   = 1024 // bytes in the name and labels of a series, or in a client's own labels
)

// Metrics has the latest metrics of a client. It never changes.
type Metrics struct {
	Labels []Label  // of the client, such as its group_id
	Series []Series // sorted by name and labels
	bytes  int
}

// Series is one metric with one set of labels.
type Series struct {
	Name    string
	Labels  []Label
	Value   float64
	Counter bool // the value never decreases, except when the client restarts

	key   string // of name and labels
	delta bool   // Value is the increase since the last push
}

// Label is a name with a value.
type Label struct{ Name, Value string }

func (m *Metrics) size() int {
	if m == nil {
		return 0
	}
	return m.bytes
}

// parseMetrics decodes OTLP's MetricsData. It keeps only the count and the sum of histograms and
// summaries.
func parseMetrics(data []byte) (*Metrics, error) {
	var metricsData otlp.MetricsData
	if err := proto.Unmarshal(data, &metricsData); err != nil {
		return nil, err
	}
	m := &Metrics{}
	for _, r := range metricsData.ResourceMetrics {
		if l, _, ok := labels("", r.GetResource().GetAttributes()); ok && m.Labels == nil {
			m.Labels = l
		}
		for _, metrics := range r.ScopeMetrics {
			for _, metric := range metrics.Metrics {
				m.addMetric(metric)
			}
		}
	}
	slices.SortStableFunc(m.Series, func(a, b Series) int { return strings.Compare(a.key, b.key) })
	m.Series = slices.CompactFunc(m.Series, func(a, b Series) bool { return a.key == b.key })
	m.updateSize()
	return m, nil
}

// addMetric adds the series of one metric.
func (m *Metrics) addMetric(x *otlp.Metric) {
	addSeries := func(suffix string, values []*common.KeyValue, v float64, counter, delta bool) {
		name := x.Name + suffix
		if list, key, ok := labels(name, values); ok && len(m.Series) < maxSeries {
			m.Series = append(m.Series, Series{
				Name:    name,
				Labels:  list,
				Value:   v,
				Counter: counter,
				key:     key,
				delta:   delta,
			})
		}
	}
	const delta = otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA
	switch data := x.Data.(type) {
	case *otlp.Metric_Gauge:
		for _, p := range data.Gauge.GetDataPoints() {
			addSeries("", p.Attributes, pointValue(p), false, false)
		}
	case *otlp.Metric_Sum:
		sum := data.Sum
		for _, p := range sum.GetDataPoints() {
			addSeries("", p.Attributes, pointValue(p), sum.IsMonotonic,
				sum.AggregationTemporality == delta)
		}
	case *otlp.Metric_Histogram:
		h := data.Histogram
		for _, p := range h.GetDataPoints() {
			addSeries(".count", p.Attributes, float64(p.Count), true,
				h.AggregationTemporality == delta)
			addSeries(".sum", p.Attributes, p.GetSum(), true, h.AggregationTemporality == delta)
		}
	case *otlp.Metric_Summary:
		for _, p := range data.Summary.GetDataPoints() {
			addSeries(".count", p.Attributes, float64(p.Count), true, false)
			addSeries(".sum", p.Attributes, p.Sum, true, false)
		}
	}
}

func pointValue(p *otlp.NumberDataPoint) float64 {
	if v, ok := p.Value.(*otlp.NumberDataPoint_AsInt); ok {
		return float64(v.AsInt)
	}
	return p.GetAsDouble()
}

// labels converts the attributes that have simple values. It also returns a key made of the name
// and the labels. ok is false if the name and the labels are too long to store.
func labels(name string, list []*common.KeyValue) (out []Label, key string, ok bool) {
	size := len(name)
	for _, value := range list {
		if v, simple := value.GetValue().GetValue().(*common.AnyValue_StringValue); simple {
			if size += len(value.Key) + len(v.StringValue) + 2; size > maxText {
				return nil, "", false
			}
			out = append(out, Label{value.Key, v.StringValue})
		}
	}
	if size > maxText {
		return nil, "", false
	}
	slices.SortFunc(out, func(a, b Label) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Value, b.Value))
	})
	var b strings.Builder
	b.Grow(size)
	b.WriteString(name)
	for _, l := range out {
		b.WriteString("\x00" + l.Name + "\x00" + l.Value)
	}
	return out, b.String(), true
}

// addEarlierSums turns the differences in a push into sums, by adding the earlier sums. It copies
// earlier sums that are missing in the push, because a client leaves out sums that have not
// changed.
func (m *Metrics) addEarlierSums(before *Metrics) {
	if before == nil {
		return
	}
	var kept []Series
	for _, old := range before.Series {
		if !old.delta {
			continue
		}
		i, found := slices.BinarySearchFunc(m.Series, old.key, func(s Series, key string) int {
			return strings.Compare(s.key, key)
		})
		switch {
		case found && m.Series[i].delta:
			m.Series[i].Value += old.Value
		case !found && len(m.Series)+len(kept) < maxSeries:
			kept = append(kept, old)
		}
	}
	m.Series = append(m.Series, kept...)
	slices.SortFunc(m.Series, func(a, b Series) int { return strings.Compare(a.key, b.key) })
	m.updateSize()
}

// withPrefixes returns the metrics that a client still has to push. The names in wanted are
// prefixes. A client does not say that it stops pushing the others.
func (m *Metrics) withPrefixes(wanted []string) *Metrics {
	if m == nil || slices.Contains(wanted, "*") {
		return m
	}
	out := &Metrics{Labels: m.Labels}
	for _, s := range m.Series {
		if slices.ContainsFunc(wanted, func(prefix string) bool {
			return strings.HasPrefix(s.Name, prefix)
		}) {
			out.Series = append(out.Series, s)
		}
	}
	if len(out.Series) == 0 {
		return nil
	}
	out.updateSize()
	return out
}

// updateSize sets the estimated memory that m takes.
func (m *Metrics) updateSize() {
	m.bytes = 100 + labelBytes(m.Labels)
	for i := range m.Series {
		m.bytes += 100 + 2*len(m.Series[i].key) + labelBytes(m.Series[i].Labels)
	}
}

func labelBytes(list []Label) (n int) {
	for _, l := range list {
		n += 32 + len(l.Name) + len(l.Value)
	}
	return n
}
