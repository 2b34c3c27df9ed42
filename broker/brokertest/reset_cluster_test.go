package brokertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/testkit/testwait"
)

// Any broker of a cluster resets all of them. The topics have replicas and the groups have
// coordinators on each.
func TestResetOfACluster(t *testing.T) {
	t.Parallel()
	c := StartCluster(t, 3, Set("default.replication.factor", "3"), Fixtures(folder(t,
		"topics.jsonl", `{"topic":"orders","partitions":3}`,
		"records/orders.jsonl", `{"partition":0,"key":"a","value":"given"}
{"partition":1,"key":"b","value":"given"}
{"partition":2,"key":"c","value":"given"}`)))
	producer := client(t, c.Broker(1), kgo.AllowAutoTopicCreation())
	txns := client(t, c.Broker(1), kgo.TransactionalID("x"))
	given := []string{"orders/0@0 a=given", "orders/1@0 b=given", "orders/2@0 c=given"}
	groups := map[string]*kgo.Client{}
	for i := range 6 {
		name := fmt.Sprint("group", i)
		groups[name] = client(t, c.Broker(2), kgo.ConsumeTopics("orders", "own"), kgo.ConsumerGroup(name),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	for round := range int32(4) {
		if got := names(t, producer); !slices.Equal(got, []string{"orders"}) {
			t.Fatalf("round %d: the topics are %q, want only orders", round, got)
		}
		for i := range round + 1 { // so many that a log that is not emptied would show
			write(t, producer, "own", fmt.Sprint(round, i))
		}
		want := slices.Clone(given)
		for i := range round + 1 {
			want = append(want, fmt.Sprintf("own/0@%d =%d %d", i, round, i))
		}
		for name, g := range groups {
			got := read(t, g, len(want))
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("round %d, %s: got %q, want %q", round, name, got, want)
			}
			if err := g.CommitUncommittedOffsets(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := txns.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		write(t, txns, "own", "open")
		Reset(t, c.Broker(round%3+1))
		if err := txns.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
	if err := c.Stop(3); err != nil {
		t.Fatal(err)
	}
	if err := c.Broker(1).Reset(t.Context()); err == nil || !strings.Contains(err.Error(), "only 2 of the 3") {
		t.Errorf("a reset without broker 3: %v", err)
	}
}

func TestResetAfterAConfigThatBlocksTheCoordinators(t *testing.T) {
	t.Parallel()
	b, ctx := Start(t), testwait.Context(t)
	producer := client(t, b, kgo.TransactionalID("open"), kgo.AllowAutoTopicCreation())
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	write(t, producer, "a", "v")
	altered, err := kadm.NewClient(producer).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("20")}})
	if err != nil || altered[0].Err != nil {
		t.Fatal(altered, err)
	}
	Reset(t, b)
}

func TestResetRestoresTheConfigsOfInternalTopics(t *testing.T) {
	t.Parallel()
	b, ctx := Start(t), testwait.Context(t)
	producer := client(t, b, kgo.TransactionalID("open"), kgo.AllowAutoTopicCreation())
	admin, topics := kadm.NewClient(producer), []string{"__consumer_offsets", "__transaction_state"}
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	write(t, producer, "a", "v")
	joinAs(dialPlain(t, b), "consumer", "g", "m")
	describe := func() (all []string) {
		described, err := admin.DescribeTopicConfigs(ctx, topics...)
		if err != nil {
			t.Fatal(err)
		}
		for _, topic := range described {
			for _, c := range topic.Configs {
				all = append(all, fmt.Sprint(topic.Name, " ", c.Key, "=", c.MaybeValue(), " ", c.Source))
			}
		}
		return slices.Sorted(slices.Values(all))
	}
	want := describe()
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{
		{Name: "max.message.bytes", Value: new("20")}, {Name: "min.insync.replicas", Value: new("2")},
		{Name: "segment.bytes", Op: kadm.DeleteConfig},
	}, topics...)
	if err != nil || altered[0].Err != nil || altered[1].Err != nil {
		t.Fatal(altered, err)
	}
	ResetWith(t, b, broker.ResetOptions{AllMembers: true})
	if got := describe(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
