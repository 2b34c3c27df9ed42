package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/telemetry"
	"weir/protocol/record"
)

// PushTelemetry (72), v0. Answered by any broker (KIP-714).
//
// Needs: nothing.
// Differs from Kafka: Metrics that are not valid OTLP get INVALID_RECORD. In Kafka, the response
// depends on the plugin.

func pushTelemetry(s *Server, c *Call, q *kmsg.PushTelemetryRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.PushTelemetryResponse)
	c.Session.measured.Store(true)
	resp.ErrorCode = int16(s.Telemetry.Push(c.Session, &telemetry.Push{
		ID:           q.ClientInstanceID,
		Subscription: q.SubscriptionID,
		Terminating:  q.Terminating,
		Codec:        record.Codec(q.CompressionType),
		Metrics:      q.Metrics,
	}, telemetryClient(c)))
	return resp, nil
}
