package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
)

// Clients are told a host that they can reach where the settings name none, as in
// listeners=PLAINTEXT://:9092.
func TestNoHost(t *testing.T) {
	b, err := testbed.StartNode(t, t.TempDir(), "advertised.listeners=PLAINTEXT://:9092")
	if err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrMetadataRequest()
	q.SetVersion(12)
	for _, r := range testbed.AskBroker[*kmsg.MetadataResponse](t, b, q).Brokers {
		if r.Host == "" || r.Port != 9092 {
			t.Errorf("clients are sent to %q, port %d", r.Host, r.Port)
		}
	}
}
