package tools

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
)

func TestGroupsAreDescribedInBatches(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	control := brokertest.Control(t, b)
	control.CreateTopic(brokertest.Topic{Name: "t", Partitions: 3})
	admin := kadm.NewClient(franz(t, b.Addr()))
	defer admin.Close()
	var want []string
	for i := range groupBatch + 1 {
		id, offsets := fmt.Sprintf("g%04d", i), kadm.Offsets{}
		offsets.AddOffset("t", int32(i%3), int64(i), -1)
		if err := admin.CommitAllOffsets(t.Context(), id, offsets); err != nil {
			t.Fatal(err)
		}
		want = append(want, "GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID",
			fmt.Sprintf("%s t %d %d 0 %d - - -", id, i%3, i, -i))
	}
	describe := func(args string) string {
		var out, notes strings.Builder
		args += " --describe --timeout 60000 --bootstrap-server " + b.Addr()
		if code := runConsumerGroups(t.Context(), strings.Fields(args), Streams{Out: &out, Err: &notes}); code != 0 {
			t.Fatalf("exit code %d: %s", code, &notes)
		}
		return strings.Join(strings.Fields(out.String()), " ")
	}

	requests := control.Inject(brokertest.Fault{Count: true,
		Keys: []string{"ConsumerGroupDescribe", "DescribeGroups", "OffsetFetch", "DescribeTopicPartitions", "ListOffsets"}})
	if got := describe("--all-groups"); got != strings.Join(want, " ") {
		t.Errorf("got %.500s", got)
	}
	if got := requests.Hits(); got != 2*5 {
		t.Errorf("two batches take %d requests, want one of each type for each", got)
	}
	requests.Remove()

	// The batch fails for its last group, before it finds that the first one is missing.
	control.Inject(brokertest.Fault{Keys: []string{"ConsumerGroupDescribe"}, Group: "g0001", Times: -1,
		Error: "GROUP_AUTHORIZATION_FAILED"})
	if got := describe("--group g0001 --group g0000 --group absent"); !strings.Contains(got, "Group absent not found") {
		t.Errorf("the error is not the first group's: %s", got)
	}
	if got := describe("--group g0001 --group g0000"); !strings.Contains(got, "GroupAuthorizationException") {
		t.Errorf("a denied group gives %s", got)
	}
}
