package brokertest

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/testkit/testwait"
)

func TestFixturesAreReplicated(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"start", "reset"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			c := StartCluster(t, 3, Set("default.replication.factor", "3"), Fixtures(folder(t,
				"topics.jsonl", `{"topic":"orders","partitions":3}`,
				"schemas.jsonl", `{"subject":"a","schema":"\"int\""}`,
				"records/orders.jsonl", strings.Repeat(`{"value":"given"}`+"\n", 3),
				"records/unlisted.jsonl", `{"value":"given"}`)))
			admin, ctx := kadm.NewClient(client(t, c.Broker(2))), testwait.Context(t)
			if when == "reset" {
				Reset(t, c.Broker(3))
			}
			// The high watermark is the offset that all in-sync replicas have reached.
			ends, err := admin.ListEndOffsets(ctx)
			if err != nil || len(ends) != 3 {
				t.Fatal(ends, err)
			}
			ends.Each(func(o kadm.ListedOffset) {
				if o.Offset != 1 {
					t.Errorf("got %+v, want the high watermark 1", o)
				}
			})
			topics, err := admin.ListTopics(ctx)
			if err != nil {
				t.Fatal(err)
			}
			var leaders []int32
			topics.EachPartition(func(p kadm.PartitionDetail) {
				if len(p.ISR) != 3 || when == "start" && p.LeaderEpoch != 0 {
					t.Errorf("got %+v, want 3 in-sync replicas, and epoch 0 before a reset", p)
				}
				if p.Topic == "orders" {
					leaders = append(leaders, p.Leader)
				}
			})
			if slices.Sort(leaders); !slices.Equal(leaders, []int32{1, 2, 3}) {
				t.Fatalf("the leaders of orders are %v, want all brokers", leaders)
			}
			if err := c.Stop(1); err != nil {
				t.Fatal(err)
			}
			read(t, client(t, c.Broker(2), kgo.ConsumeTopics("orders", "unlisted", "_schemas")), 5)
		})
	}
}

// Other brokers may join later, so the configs of a larger cluster do not keep the first from starting.
func TestFixturesOnTooFewBrokers(t *testing.T) {
	t.Parallel()
	b := Start(t, Set("default.replication.factor", "3"), Set("min.insync.replicas", "2"),
		Fixtures(folder(t, "records/a.jsonl", `{"value":"given"}`)))
	read(t, client(t, b, kgo.ConsumeTopics("a")), 1)
}

// The brokers need the ACL to join, although the topics are created after that.
func TestClusterLoadsCorrectedFixtures(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	start := func(record string) (*broker.Cluster, error) {
		return broker.StartCluster(testwait.Context(t), 2, broker.ClusterConfig{
			Config: broker.Config{Logger: slog.New(slog.DiscardHandler)},
			Dir:    data,
			Set: []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "fixtures=" + folder(t,
				"acls.jsonl", `{"principal":"User:ANONYMOUS","operations":["all"],"cluster":true}
{"principal":"User:ANONYMOUS","operations":["all"],"topic":"a"}`,
				"topics.jsonl", `{"topic":"a","config":{"cleanup.policy":"compact"}}`, "records/a.jsonl", record)},
		})
	}
	if _, err := start(`{"value":"no key"}`); err == nil || !strings.Contains(err.Error(), "records/a.jsonl:1") {
		t.Fatalf("got the error %v, want one about the record", err)
	}
	c, err := start(`{"key":"k","value":"v"}`)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := read(t, client(t, c.Broker(2), kgo.ConsumeTopics("a")), 1); got[0] != "a/0@0 k=v" {
		t.Errorf("got %q", got)
	}
}
