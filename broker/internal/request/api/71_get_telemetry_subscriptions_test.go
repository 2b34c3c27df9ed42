package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// The keys of telemetry are listed as soon as a subscription exists, and a client can use them.
func TestTelemetry(t *testing.T) {
	w := newWorld(t)
	listed := func() bool {
		return slices.ContainsFunc(call[*kmsg.ApiVersionsResponse](w, 4, versionsOf("a", "1")).ApiKeys,
			func(k kmsg.ApiVersionsResponseApiKey) bool { return forTelemetry(k.ApiKey) })
	}
	if listed() {
		t.Error("the keys are listed without a subscription")
	}
	old := w.s.Image()
	w.set(controller.ClientMetricsConfig, "m", "metrics", "org.apache.kafka.consumer.")
	w.s.Telemetry.Apply(old, w.s.Image(), controller.FullDelta(w.s.Image()))
	if !listed() {
		t.Error("the keys are not listed with a subscription")
	}
	r := call[*kmsg.GetTelemetrySubscriptionsResponse](w, 0, kmsg.NewPtrGetTelemetrySubscriptionsRequest())
	if r.ErrorCode != 0 || r.ClientInstanceID == [16]byte{} || !slices.Equal(r.RequestedMetrics, []string{"org.apache.kafka.consumer."}) ||
		r.PushIntervalMillis != 300_000 || r.TelemetryMaxBytes != 1<<20 || !slices.Equal(r.AcceptedCompressionTypes, []int8{4, 3, 1, 2}) || !r.DeltaTemporality {
		t.Errorf("got %+v", r)
	}
	q := kmsg.NewPtrPushTelemetryRequest()
	q.ClientInstanceID, q.SubscriptionID, q.Metrics = r.ClientInstanceID, r.SubscriptionID, []byte("no OTLP")
	for _, want := range []protocol.Code{protocol.InvalidRecord, protocol.ThrottlingQuotaExceeded} {
		code(t, call[*kmsg.PushTelemetryResponse](w, 0, q).ErrorCode, want, "a push")
	}
	w.s.Disconnected(w.who)
	code(t, call[*kmsg.PushTelemetryResponse](w, 0, q).ErrorCode, protocol.InvalidRecord, "a push after the connection ended")
}
