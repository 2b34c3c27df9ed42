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

// startWithOddOffsets starts a broker whose groups have offsets outside the log, or lack some.
func startWithOddOffsets(t *testing.T) shell {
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
	return sh
}

// Scripts split the rows at white space, so problems go to standard error.
func TestUnreadRecordsAreNeverZeroLag(t *testing.T) {
	t.Parallel()
	sh := startWithOddOffsets(t)
	sh.contains(sh.try("", listGroups), `
GROUP    STATE  LAG
billing  Empty  unknown
late     Empty  6
new      Empty  unknown
stopped  Empty  unknown
`, "warning: group billing: 1 offset out of range\n", "warning: group late: 1 offset out of range\n")
	sh.contains(sh.try("", showBilling), "END  LAG\nt      0          150        6    unknown\n",
		"warning: partition 0 of topic t: offset out of range\n")
	sh.JSON = true
	sh.contains(sh.try("", listGroups), `"problem": "1 offset out of range"`, `"error": "no offset is committed for 1 partition with 2 offsets"`)
}

func TestListMarksHandlerThatHangs(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "200"))
	sh, kafka := shell{t, Options{Server: b.Addr()}}, brokertest.Control(t, b)
	kafka.Produce("orders", brokertest.NewRecord{}, brokertest.NewRecord{})
	sh.resetGroup(Reset{Topics: []string{"orders"}, To: "1"})
	member := sh.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	sh.await("the group is marked", func() bool {
		return strings.Contains(sh.try("", listGroups), "Stable  1\nwarning: group billing: uncommitted-delivery\n")
	})
	sh.contains(sh.session(showBilling), "Offset 1 of partition 0 was delivered to")
	if err := member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...); err != nil {
		t.Fatal(err)
	}
	sh.want(sh.try("", listGroups), "SERVER: 1 group\n\nGROUP    STATE   LAG\nbilling  Stable  0\n")
}

func TestResetOfRepeatedTopic(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.session(func(ctx context.Context, s *Session) error {
		return s.ResetGroup(ctx, Reset{Group: "billing", Topics: []string{"t", "t"}, To: "end", Yes: true})
	})
	sh.contains(sh.try("", listGroups), "billing  Empty  0\n")
}
