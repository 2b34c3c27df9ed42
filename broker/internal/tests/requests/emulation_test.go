package requests_test

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testwait"
	"weir/protocol/release"
)

// TestEmulation asks brokers that emulate earlier releases of Kafka for versions and settings,
// which are those of the real brokers, and writes and reads a record.
func TestEmulation(t *testing.T) {
	for _, name := range []string{"2.8", "3.9", "4.0"} {
		t.Run(name, func(t *testing.T) {
			r, err := release.Find(name)
			if err != nil {
				t.Fatal(err)
			}
			b := brokertest.Start(t, brokertest.Set("emulate.version", name))
			client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumeTopics("t"),
				kgo.AllowAutoTopicCreation())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			checkVersions(t, client, r)
			if err := client.ProduceSync(t.Context(),
				&kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if fetches := client.PollFetches(testwait.Context(t)); fetches.NumRecords() != 1 {
				t.Errorf("%d records, %v", fetches.NumRecords(), fetches.Err())
			}
			checkSettings(t, client, kmsg.ConfigResourceTypeBroker, "1", r.BrokerSettings)
			checkSettings(t, client, kmsg.ConfigResourceTypeTopic, "t", r.TopicSettings)
		})
	}
}

func checkVersions(t *testing.T, client *kgo.Client, r *release.Release) {
	t.Helper()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	var got []release.API
	for _, k := range resp.ApiKeys {
		got = append(got, release.API{Key: k.ApiKey, Min: k.MinVersion, Max: k.MaxVersion})
	}
	if !slices.Equal(got, r.APIs) {
		t.Errorf("API versions %v, want %v", got, r.APIs)
	}
}

func checkSettings(
	t *testing.T, client *kgo.Client, kind kmsg.ConfigResourceType, resource string,
	want []release.Setting,
) {
	t.Helper()
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource},
	}
	resp, err := q.RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	var got, names []string
	for _, c := range resp.Resources[0].Configs {
		got = append(got, c.Name)
	}
	for _, s := range want {
		names = append(names, s.Name)
	}
	if !slices.Equal(got, names) || len(got) < 20 {
		t.Errorf("settings of the %s: %v, want %v", kind, got, names)
	}
}

// In a cluster that emulates an earlier release, the nodes use the newest requests among each
// other: records are replicated, and transactions end.
func TestEmulationInCluster(t *testing.T) {
	for _, name := range []string{"2.8", "4.1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := brokertest.StartCluster(t, 3, brokertest.Set("emulate.version", name),
				brokertest.Set("num.partitions", "6"), brokertest.Set("default.replication.factor", "3"),
				brokertest.Set("min.insync.replicas", "2"))
			ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
			defer cancel()
			client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("t"),
				kgo.AllowAutoTopicCreation(), kgo.TransactionalID("x"),
				kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			const records = 12
			if err := client.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			for range records {
				client.Produce(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}, nil)
			}
			if err := client.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
			for read := 0; read < records; {
				fetches := client.PollFetches(ctx)
				if ctx.Err() != nil {
					t.Fatalf("%d of %d committed records can be read", read, records)
				}
				read += fetches.NumRecords()
			}
		})
	}
}
