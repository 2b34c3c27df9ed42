package server

import (
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/metrics"
)

// quotaNames are the labels of quotas in metrics.
var quotaNames = [quotaKinds]string{
	producing:  "produce",
	fetching:   "fetch",
	handling:   "request",
	connecting: "connection",
}

// Measure adds the data for the metrics of requests, connections and quotas to a snapshot.
func (s *Server) Measure(snapshot *metrics.Snapshot) {
	snapshot.Budget = s.memory.Budget
	snapshot.Requests = &s.requests
	if s.spans != nil {
		exported, dropped := s.spans.Counts()
		snapshot.Spans = &metrics.Spans{Exported: exported, Dropped: dropped}
	}
	s.connQuotas.mu.Lock()
	for _, name := range s.listenerNames {
		snapshot.Listeners = append(snapshot.Listeners, metrics.Listener{
			Name:     name,
			Open:     int64(s.connQuotas.listeners[name]),
			Accepted: s.connQuotas.accepted[name],
		})
	}
	s.connQuotas.mu.Unlock()
	for i, name := range quotaNames {
		snapshot.Throttled = append(snapshot.Throttled, metrics.Throttle{
			Quota:   name,
			Seconds: float64(s.clientQuotas.waited[i].Load()) / 1000,
		})
	}
}

// LogLimits logs the limits of the process, and what they allow.
func (s *Server) LogLimits() {
	m := s.memory
	text := func(n int) string {
		if n == 0 || n > math.MaxInt32/2 {
			return "unlimited"
		}
		return strconv.Itoa(n)
	}
	accepted := min(s.maxFrame, m.Requests.Largest())
	if m.anySize {
		accepted = s.maxFrame
	}
	s.log.Info("resource limits", "memory", m.Limits.DescribeMemory(), "open_files", text(m.Limits.Files),
		"connections", text(min(m.ClientSockets.Size(), m.Connections.Size()/plainConnBytes)),
		"request_bytes", accepted)
	if accepted > m.Limits.Shared()/3 {
		s.log.Warn("the configs allow requests that can exceed the memory limit: remove " + requestLimit +
			" and queued.max.request.bytes, or raise the limit")
	}
}

// Traffic returns counts of the broker's work for clients. topics has the sums of all topics.
func (s *Server) Traffic(topics *metrics.Totals) metrics.Traffic { return s.requests.Traffic(topics) }

// fromFollower reports whether another broker sent a request to copy records.
func fromFollower(q kmsg.Request) bool {
	f, ok := q.(*kmsg.FetchRequest)
	return ok && (f.ReplicaID >= 0 || f.ReplicaState.ID >= 0)
}
