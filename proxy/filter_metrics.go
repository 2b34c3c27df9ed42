package proxy

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"weir/proxy/filter"
)

// uncheckedCollector is a prometheus.Collector whose set of metrics can change.
type uncheckedCollector func(chan<- prometheus.Metric)

func (uncheckedCollector) Describe(chan<- *prometheus.Desc)       {}
func (f uncheckedCollector) Collect(out chan<- prometheus.Metric) { f(out) }

// collectFilterMetrics collects the metrics of the filters in all clusters.
func (p *Proxy) collectFilterMetrics(out chan<- prometheus.Metric) {
	p.reloadMu.Lock()
	clusters := slices.Clone(p.clusters)
	p.reloadMu.Unlock()
	for _, c := range clusters {
		// Several filters of a type have the same metrics, which Prometheus accepts only once.
		sums := map[filter.Metric]float64{}
		c.chain.Load().Metrics(func(one filter.Metric) {
			value := one.Value
			one.Value = 0
			sums[one] += value
		})
		for one, value := range sums {
			out <- newFilterMetric(c.name, one, value)
		}
	}
}

func newFilterMetric(cluster string, m filter.Metric, value float64) prometheus.Metric {
	labels := []string{"cluster"}
	values := []string{cluster}
	if m.Label != "" {
		labels = append(labels, m.Label)
		values = append(values, m.LabelValue)
	}
	if m.Rule > 0 {
		labels = append(labels, "filter", "rule")
		values = append(values, strconv.Itoa(m.Filter), strconv.Itoa(m.Rule))
	}
	kind := prometheus.CounterValue
	if m.IsGauge {
		kind = prometheus.GaugeValue
	}
	desc := prometheus.NewDesc("weir_proxy_"+m.Name, m.Help, labels, nil)
	return prometheus.MustNewConstMetric(desc, kind, value, values...)
}
