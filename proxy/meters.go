package proxy

import (
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"weir/internal/sys/budget"
	"weir/protocol"
)

// severalBrokers stands for the brokers of a request that was split.
const severalBrokers int32 = -2

// meters holds the metrics of all clusters. The number of label values is bounded: clusters by the
// configuration, brokers by maxBrokers, and API keys by the protocol.
type meters struct {
	registry                 *prometheus.Registry
	requests, received, sent *prometheus.CounterVec   // by cluster, broker and key
	duration                 *prometheus.HistogramVec // by cluster and key
	open                     *prometheus.GaugeVec     // by cluster
	opened                   *prometheus.CounterVec   // by cluster
	failed                   *prometheus.CounterVec   // by cluster and reason
}

func newMeters(held func() float64) *meters {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		options := prometheus.CounterOpts{Name: "weir_proxy_" + name, Help: help}
		return prometheus.NewCounterVec(options, labels)
	}
	byExchange := []string{"cluster", "broker", "key"}
	m := &meters{
		registry: prometheus.NewRegistry(),
		requests: counter("requests_total",
			"Completed requests, including those without a response.", byExchange...),
		received: counter("received_bytes_total", "Bytes of completed requests.", byExchange...),
		sent:     counter("sent_bytes_total", "Bytes of the responses to completed requests.", byExchange...),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "weir_proxy_request_seconds",
			Help:    "Request latency, from the request's header to the end of its response.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
		}, []string{"cluster", "key"}),
		open: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "weir_proxy_connections", Help: "Open client connections.",
		}, []string{"cluster"}),
		opened: counter("connections_total", "Accepted client connections.", "cluster"),
		failed: counter("failed_connections_total", "Client connections that ended with an error, by reason.",
			"cluster", "reason"),
	}
	heldBytes := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_proxy_held_bytes", Help: "Memory held by large requests and responses.",
	}, held)
	m.registry.MustRegister(m.requests, m.received, m.sent, m.duration, m.open, m.opened, m.failed, heldBytes,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// addPools adds the metrics of the budgets. They have the same names as a broker's.
func (m *meters) addPools(memory, descriptors []*budget.Pool) {
	options := func(p *budget.Pool, name, help string) prometheus.Opts {
		return prometheus.Opts{Name: "weir_" + name, Help: help, ConstLabels: prometheus.Labels{"budget": p.Name()}}
	}
	gauge := func(p *budget.Pool, name, help string, value func() int) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(options(p, name, help)),
			func() float64 { return float64(value()) }))
	}
	counter := func(p *budget.Pool, name, help string, value func() int64) {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(options(p, name, help)),
			func() float64 { return float64(value()) }))
	}
	for _, p := range memory {
		if p.Size() < budget.Unlimited {
			gauge(p, "memory_budget_limit_bytes", "Size of a memory budget.", p.Size)
		}
		gauge(p, "memory_budget_used_bytes", "Reserved memory.", p.Used)
		counter(p, "memory_budget_waits_total", "Reservations that had to wait.", p.Waits)
		counter(p, "memory_budget_rejections_total", "Reservations that did not fit.", p.Denials)
	}
	for _, p := range descriptors {
		if p.Size() < budget.Unlimited {
			gauge(p, "descriptor_budget_limit", "Size of a budget of file descriptors.", p.Size)
		}
		gauge(p, "descriptor_budget_used", "Reserved file descriptors.", p.Used)
		counter(p, "descriptor_budget_rejections_total", "Reservations that did not fit.", p.Denials)
	}
}

// forgetCluster removes the metrics of a cluster that was removed.
func (m *meters) forgetCluster(cluster string) {
	labels := prometheus.Labels{"cluster": cluster}
	for _, v := range []interface {
		DeletePartialMatch(prometheus.Labels) int
	}{m.requests, m.received, m.sent, m.duration, m.open, m.opened, m.failed} {
		v.DeletePartialMatch(labels)
	}
}

// meter holds the metrics of one API key at one broker.
type meter struct {
	requests, received, sent prometheus.Counter
	duration                 prometheus.Observer
}

// clusterMeters holds the metrics of one cluster. Each meter is created at its first use.
type clusterMeters struct {
	meters  *meters
	cluster string
	mu      sync.RWMutex
	all     map[meterKey]*meter
}

// meterKey is a broker and an API key. Maps with integers as keys are faster than with structs.
type meterKey int64

func newMeterKey(broker int32, key int16) meterKey {
	return meterKey(broker)<<16 | meterKey(uint16(key))
}

// meterFor returns the meter of an API key at a broker.
func (m *clusterMeters) meterFor(broker int32, apiKey int16) *meter {
	key := newMeterKey(broker, apiKey)
	m.mu.RLock()
	known := m.all[key]
	m.mu.RUnlock()
	if known != nil {
		return known
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = map[meterKey]*meter{}
	}
	if m.all[key] == nil {
		m.all[key] = m.newMeter(broker, apiKey)
	}
	return m.all[key]
}

func (m *clusterMeters) newMeter(broker int32, key int16) *meter {
	id := strconv.Itoa(int(broker))
	switch broker {
	case -1, noBroker:
		id = "bootstrap"
	case severalBrokers:
		id = "several"
	}
	name := "other"
	if api, known := protocol.Lookup(key); known {
		name = api.Name
	}
	return &meter{
		requests: m.meters.requests.WithLabelValues(m.cluster, id, name),
		received: m.meters.received.WithLabelValues(m.cluster, id, name),
		sent:     m.meters.sent.WithLabelValues(m.cluster, id, name),
		duration: m.meters.duration.WithLabelValues(m.cluster, name),
	}
}

// countExchange records a completed exchange.
func (m *meter) countExchange(received, sent int, took time.Duration) {
	m.requests.Inc()
	m.received.Add(float64(received))
	m.sent.Add(float64(sent))
	m.duration.Observe(took.Seconds())
}

// failureReasons maps the errors that count as failures to their reason label.
var failureReasons = []struct {
	err    error
	reason string
}{
	{errLogin, "authentication"},
	{errFilter, "filter"},
	{errBudget, "memory"},
	{errDial, "upstream"},
	{protocol.ErrMalformed, "malformed"},
}

// failureReason returns the reason label for the end of a connection, or "" if it did not fail.
func failureReason(err error) string {
	for _, f := range failureReasons {
		if errors.Is(err, f.err) {
			return f.reason
		}
	}
	return ""
}
