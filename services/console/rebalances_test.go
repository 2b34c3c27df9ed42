package console

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

func TestRebalancesAndAgeOfGroup(t *testing.T) {
	b := brokertest.Start(t)
	s, kafka := show(t, Config{}, b.Addr()), brokertest.Control(t, b)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-80 * time.Hour)})
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	if err := s.admin.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	const path = "/group?id=billing"
	s.contains(s.get(path, 200), "Oldest unread record 3 days")
	s.lacks(s.get(path, 200), "Recent rebalances")

	member, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ClientID("<b>shop"), kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	const firstJoin = "the member joined: “<bdi>beginning to manage the group"
	kafka.WaitPositions("billing")
	s.contains(s.source(path, 200), "Recent rebalances", "&lt;b&gt;shop</bdi> at 127.0.0.1", firstJoin)

	// The member stays connected, so the reset keeps its group.
	if err := b.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.lacks(s.source(path, 200), firstJoin)
}
