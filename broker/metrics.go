package broker

import (
	"context"
	"io"
	"time"

	"weir/broker/metrics"
	"weir/broker/telemetry"
	"weir/protocol"
)

// scrapeWait is how long a scrape waits for groups that are being loaded, and for other brokers.
// Prometheus waits ten seconds by default.
const scrapeWait = time.Second

// WriteMetrics writes the metrics of the broker in Prometheus' text format. docs/metrics.md lists
// them. They do not include metrics of the Go runtime, which belong to the whole process. While a disk
// hangs, the values that depend on it are omitted.
func (b *Broker) WriteMetrics(ctx context.Context, w io.Writer) error {
	s := metrics.Snapshot{
		Now:     b.cfg.Now(),
		NodeID:  b.nodeID,
		Ready:   b.CheckReady() == nil,
		Version: b.cfg.Version,
		Health:  b.health(),
		Leader:  -1,
		Image:   b.node.Image(),
		Changes: b.changes,
		Recent:  &b.earlierScrapes,
		System:  metrics.ReadSystem(),

		FetchSessions:  b.api.Sessions.Len(),
		OmitPartitions: !b.settings.Bool("metrics.partitions.enable"),
	}
	id, epoch, ok := b.node.Leader()
	if ok {
		s.Leader = id
	}
	if b.settings.HasRole("controller") {
		s.Quorum = &metrics.Quorum{
			Epoch: epoch,
			End:   b.node.LastIndex() + 1,
			High:  b.node.CommitIndex() + 1,
		}
	}
	for _, server := range b.node.Servers() {
		if server.Voter {
			s.Voters = append(s.Voters, server.ID)
		}
	}
	s.Findings, _ = b.api.Observer.Findings()
	b.server.Measure(&s)
	b.logins.Measure(&s)
	b.replicas.Measure(&s)
	if b.tiered != nil {
		tiered, _ := metrics.Collect(&s, "tiered storage", func() (part metrics.Snapshot) {
			b.tiered.Measure(&part)
			return part
		})
		s.Tasks, s.Tiered, s.Remote = tiered.Tasks, tiered.Tiered, tiered.Remote
	}
	// The caller's goroutine may have to run a coordinator's pending writes first.
	groups := metrics.Snapshot{NodeID: s.NodeID, Image: s.Image, Replicas: s.Replicas}
	s.Groups, _ = metrics.Collect(&s, "groups", func() []metrics.Group {
		ctx, cancel := context.WithTimeout(ctx, scrapeWait)
		defer cancel()
		b.groups.Measure(ctx, &groups, b.endOffsets)
		return groups.Groups
	})
	b.api.Telemetry.Latest(func(id protocol.UUID, who telemetry.ClientInfo, m *telemetry.Metrics) {
		s.Clients = append(s.Clients, clientMetrics(id, &who, m))
	})
	return metrics.Write(w, &s)
}

// Traffic returns counts of the broker's work for clients since it started.
func (b *Broker) Traffic() metrics.Traffic {
	topics := b.replicas.Totals()
	return b.server.Traffic(&topics)
}

// clientMetrics converts the metrics that a client has pushed.
func clientMetrics(id protocol.UUID, who *telemetry.ClientInfo, m *telemetry.Metrics) metrics.Client {
	out := metrics.Client{
		ID:       who.ClientID,
		Instance: id.String(),
		Series:   make([]metrics.ClientSeries, len(m.Series)),
	}
	for i, x := range m.Series {
		to := &out.Series[i]
		to.Metric, to.Value = x.Name, x.Value
		for _, list := range [...][]telemetry.Label{m.Labels, x.Labels} {
			for _, l := range list {
				to.Labels = append(to.Labels, l.Name, l.Value)
			}
		}
	}
	return out
}
