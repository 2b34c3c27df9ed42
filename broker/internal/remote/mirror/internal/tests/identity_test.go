package tests_test

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
	following "weir/broker/internal/remote/mirror"
	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// A broker that does not know a topic does not end its following while another broker has it.
func TestStaleBrokerDoesNotDetach(t *testing.T) {
	t.Parallel()
	stale, current := brokertest.Start(t).Addr(), brokertest.Start(t).Addr()
	if _, err := kadm.NewClient(client(t, []string{current})).CreateTopic(t.Context(), 1, 1, nil, "new"); err != nil {
		t.Fatal(err)
	}
	c := source.New(source.Config{Seeds: []string{stale, current}, Dial: (&net.Dialer{}).DialContext})
	defer c.Close()
	unknown := partition.NoOffset(protocol.UnknownTopicOrPartition)
	gone := following.GoneTopics(t.Context(), c, []source.TopicPartition{{Topic: "new"}, {Topic: "deleted"}},
		[]partition.OffsetResult{unknown, unknown})
	if gone["new"] || !gone["deleted"] {
		t.Errorf("got %v, want only the deleted topic to be gone", gone)
	}
}
