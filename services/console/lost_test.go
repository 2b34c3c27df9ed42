package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// If the only broker with some groups has stopped, the page says that they are missing.
func TestLostGroups(t *testing.T) {
	all := brokertest.StartCluster(t, 3, brokertest.Set("offsets.topic.replication.factor", "1"),
		brokertest.Set("offsets.topic.num.partitions", "3"))
	s := show(t, Config{}, all.Addrs()...)
	if _, err := s.admin.CreateTopic(t.Context(), 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, all.Wait)
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 0, -1)
	if err := s.admin.CommitAllOffsets(t.Context(), "readers", offsets); err != nil {
		t.Fatal(err)
	}
	s.lacks(s.get("/groups", 200), "are missing")
	if err := all.Stop(3); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/groups", "Some groups are missing: 1 partition of __consumer_offsets is offline")
}
