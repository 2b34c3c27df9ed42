package tools

import (
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// Kafka's tools refuse a duration with a unit. These tools do what the user means.
func TestDurationsWithUnits(t *testing.T) {
	server := " --bootstrap-server " + brokertest.Start(t).Addr()
	output(t, 0, "kafka-topics --create --topic orders --config retention.ms=7d"+server)
	output(t, 0, "kafka-configs --alter --topic orders --add-config segment.ms=1d12h,retention.bytes=5"+server)
	got := output(t, 0, "kafka-configs --describe --topic orders"+server)
	for _, want := range []string{"retention.ms=604800000 ", "segment.ms=129600000 ", "retention.bytes=5 "} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in:\n%s", want, got)
		}
	}
}
