package node

import (
	"context"
	"io"
	"time"

	"weir/broker/internal/request/telemetry"
	"weir/broker/metrics"
	"weir/protocol"
)

// scrapeWait is how long a scrape waits for groups that are being loaded, and for other brokers.
// Prometheus waits ten seconds by default.
const scrapeWait = time.Second

// WriteMetrics implements broker.Broker.WriteMetrics.
func (n *Node) WriteMetrics(ctx context.Context, w io.Writer) error {
	s := metrics.Snapshot{
		Now:     n.cfg.Now(),
		NodeID:  n.nodeID,
		Ready:   n.CheckReady() == nil,
		Version: n.cfg.Version,
		Health:  n.storage.health(),
		Leader:  -1,
		Image:   n.cluster.raft.Image(),
		Changes: n.serving.changes,
		Recent:  &n.earlierScrapes,
		System:  metrics.ReadSystem(),

		Unreachable:    n.cluster.unreachable(),
		WaitingRepairs: n.cluster.raft.WaitingRepairs(),
		FetchSessions:  n.serving.api.Sessions.Len(),
		OmitPartitions: !n.settings.Bool("metrics.partitions.enable"),
	}
	if aside := n.cluster.setAside.Load(); aside != nil {
		s.SetAsideBytes = aside.bytes
	}
	id, epoch, ok := n.cluster.raft.Leader()
	if ok {
		s.Leader = id
	}
	if n.settings.HasRole("controller") {
		s.Quorum = &metrics.Quorum{
			Epoch: epoch,
			End:   n.cluster.raft.LastIndex() + 1,
			High:  n.cluster.raft.CommitIndex() + 1,
		}
	}
	for _, server := range n.cluster.raft.Servers() {
		if server.Voter {
			s.Voters = append(s.Voters, server.ID)
		}
	}
	s.Findings, _ = n.serving.api.Observer.Findings()
	n.serving.server.Measure(&s)
	n.serving.logins.Measure(&s)
	n.storage.replicas.Measure(&s)
	if store, isTiered := n.storage.bucket(); isTiered {
		tiered, _ := metrics.Collect(&s, "tiered storage", func() (part metrics.Snapshot) {
			store.Measure(&part)
			return part
		})
		s.Tasks, s.Tiered, s.Remote = tiered.Tasks, tiered.Tiered, tiered.Remote
	}
	// The caller's goroutine may have to run a coordinator's pending writes first.
	groups := metrics.Snapshot{NodeID: s.NodeID, Image: s.Image, Replicas: s.Replicas}
	s.Groups, _ = metrics.Collect(&s, "groups", func() []metrics.Group {
		ctx, cancel := context.WithTimeout(ctx, scrapeWait)
		defer cancel()
		n.serving.groups.Measure(ctx, &groups, n.serving.endOffsets, n.storage.replicas.Measure)
		return groups.Groups
	})
	n.serving.api.Telemetry.Latest(func(id protocol.UUID, who telemetry.ClientInfo, m *telemetry.Metrics) {
		s.Clients = append(s.Clients, clientMetrics(id, &who, m))
	})
	return metrics.Write(w, &s)
}

// Traffic implements broker.Broker.Traffic.
func (n *Node) Traffic() metrics.Traffic {
	topics := n.storage.replicas.Totals()
	return n.serving.server.Traffic(&topics)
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
