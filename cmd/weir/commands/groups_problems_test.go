package commands

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
)

func listGroups(ctx context.Context, s *Session) error { return s.Groups(ctx) }

func TestUnreadRecordsAreNeverZeroLag(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 2)
	sh.writeAt("t", 0, "a b c", 1, 2, 3) // each has a marker
	sh.writeAt("t", 1, "d", 1)
	first, second := client.TopicPartition{Topic: "t"}, client.TopicPartition{Topic: "t", Partition: 1}
	sh.session(func(ctx context.Context, s *Session) error {
		for group, offsets := range map[string]map[client.TopicPartition]int64{
			"billing": {first: 150, second: 2}, "late": {first: 0, second: 2}, "new": {first: 4}, "stopped": {first: 6},
		} {
			if err := s.Commit(ctx, group, offsets); err != nil {
				return err
			}
		}
		_, err := s.Client.DeleteRecords(ctx, []client.TopicPartition{first}, map[client.TopicPartition]int64{first: 4})
		return err
	})
	sh.contains(sh.try("", listGroups), `
GROUP    STATE  LAG         PROBLEM
billing  Empty  unknown     1 offset out of range
late     Empty  6           1 offset out of range
new      Empty  at least 2
stopped  Empty  unknown
`)
	sh.contains(sh.try("", showBilling), "t      0          150        6    unknown  offset out of range\n")
	sh.JSON = true
	sh.contains(sh.try("", listGroups), `"problem": "1 offset out of range"`, `"error": "no offset is committed for 1 partition with 2 records"`)
}

func TestListMarksHandlerThatHangs(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "200"))
	sh, kafka := shell{t, Options{Server: b.Addr()}}, brokertest.Control(t, b)
	kafka.Produce("orders", brokertest.NewRecord{}, brokertest.NewRecord{})
	sh.resetGroup(Reset{Topics: []string{"orders"}, To: "1"})
	member := sh.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	sh.await("the group is marked", func() bool { return strings.Contains(sh.try("", listGroups), "Stable  1    uncommitted-delivery") })
	sh.contains(sh.session(showBilling), "Offset 1 of partition 0 was delivered to")
	if err := member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...); err != nil {
		t.Fatal(err)
	}
	sh.contains(sh.try("", listGroups), "billing  Stable  0\n")
}
