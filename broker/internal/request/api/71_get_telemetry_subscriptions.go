package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/telemetry"
	"weir/protocol"
	"weir/protocol/record"
)

// GetTelemetrySubscriptions (71), v0. Answered by any broker (KIP-714).
//
// Needs: nothing.
// Differs from Kafka: ApiVersions lists this key and PushTelemetry while there is a client-metrics
// resource. Kafka lists them while a plugin that exports metrics is configured.

func getTelemetrySubscriptions(
	s *Server, c *Call, q *kmsg.GetTelemetrySubscriptionsRequest,
) (Response, error) {
	resp := q.ResponseKind().(*kmsg.GetTelemetrySubscriptionsResponse)
	c.Session.measured.Store(true)
	id, plan, code := s.Telemetry.Subscribe(c.Session, q.ClientInstanceID, telemetryClient(c))
	resp.ErrorCode = int16(code)
	if code != protocol.None {
		return resp, nil
	}
	resp.ClientInstanceID = id
	resp.SubscriptionID = plan.ID
	resp.RequestedMetrics = plan.Metrics
	resp.PushIntervalMillis = int32(plan.IntervalMs)
	resp.TelemetryMaxBytes = int32(s.Telemetry.MaxBytes())
	resp.DeltaTemporality = true
	for _, codec := range []record.Codec{record.Zstd, record.LZ4, record.Gzip, record.Snappy} {
		resp.AcceptedCompressionTypes = append(resp.AcceptedCompressionTypes, int8(codec))
	}
	return resp, nil
}

// telemetryClient describes the client that pushes metrics.
func telemetryClient(c *Call) *telemetry.ClientInfo {
	return &telemetry.ClientInfo{
		ClientID:        string(c.Header.ClientID),
		SoftwareName:    c.Session.SoftwareName,
		SoftwareVersion: c.Session.SoftwareVersion,
		Host:            c.Session.RemoteHost,
		Port:            c.Session.RemotePort,
	}
}
