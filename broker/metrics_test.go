package broker_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"weir/broker/internal/tests/testbed"
)

// A client writes to a topic that is spread over two brokers, a group reads a part of it, and the
// metrics of both brokers add up to what they did.
func TestMetrics(t *testing.T) {
	c, _ := testbed.StartCluster(t, 2)
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, 4, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.CreateTopic(ctx, 1, 2, nil, "copied"); err != nil {
		t.Fatal(err)
	}
	const each = 5
	for i := range 4 * each {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: int32(i % 4), Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "copied", Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for read := 0; read < 4*each; {
		f := cl.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatal(err)
		}
		read += f.NumRecords()
	}
	var offsets kadm.Offsets
	for p := range int32(4) {
		offsets.AddOffset("t", p, int64(p), -1)
	}
	if err := adm.CommitAllOffsets(ctx, "partly", kadm.Offsets{"t": {0: offsets["t"][0]}}); err != nil {
		t.Fatal(err)
	}
	if err := adm.CommitAllOffsets(ctx, "other", offsets); err != nil {
		t.Fatal(err)
	}
	var pages []map[string]float64
	sum := func(name string) (total float64) {
		for _, page := range pages {
			total += page[name]
		}
		return total
	}
	all := map[string]float64{
		`weir_ready`: 2, `weir_controller_active`: 1, `weir_cluster_brokers`: 2,
		`weir_topic_records_in_total{topic="t"}`: 4 * each, `weir_topic_produce_failures_total{topic="t"}`: 0, `weir_groups{state="Empty"}`: 2,
		`weir_group_members{group="g",type="classic"}`: 1, `kafka_topic_partitions{topic="t"}`: 4, `weir_partition_in_sync_replicas{topic="copied",partition="0"}`: 2,
		`weir_partition_end_offset{topic="copied",partition="0"}`: 2,
	}
	for p := range 4 { // some of them are on the broker that does not coordinate the group
		all[fmt.Sprintf(`weir_group_lag{group="other",topic="t",partition="%d"}`, p)] = float64(each - p)
		all[fmt.Sprintf(`weir_group_uncommitted_records{group="partly",topic="t",partition="%d"}`, p)] = float64(each * min(p, 1))
	}
	var wrong []string
	testbed.Await(t, "wrong metrics", func() string { return strings.Join(wrong, "\n") }, func() bool {
		pages = []map[string]float64{testbed.Scrape(t, c.Broker(1)), testbed.Scrape(t, c.Broker(2))}
		wrong = nil
		for name, want := range all {
			// the other broker may have been asked in vain for the end of a partition
			if got := sum(name); got != want {
				wrong = append(wrong, fmt.Sprintf("%s: %v, want %v", name, got, want))
			}
		}
		// a leader counts what it has sent after the follower or the consumer may have used it
		if sum(`weir_topic_out_bytes_total{topic="t"}`) < sum(`weir_topic_in_bytes_total{topic="t"}`) ||
			sum(`weir_topic_replication_out_bytes_total{topic="copied"}`) < sum(`weir_topic_in_bytes_total{topic="copied"}`) {
			wrong = append(wrong, "not all bytes are counted")
		}
		return len(wrong) == 0
	})
	in, out := sum(`weir_topic_in_bytes_total{topic="t"}`), sum(`weir_topic_out_bytes_total{topic="t"}`)
	if in == 0 || in != out {
		t.Errorf("%v bytes written, %v read", in, out)
	}
	if copied := sum(`weir_topic_in_bytes_total{topic="copied"}`); copied == 0 || copied != sum(`weir_topic_replication_in_bytes_total{topic="copied"}`) ||
		copied > sum(`weir_topic_replication_out_bytes_total{topic="copied"}`) {
		// a follower may fetch a batch twice
		t.Errorf("%v bytes written to the leader, %v copied to followers, %v by followers", copied,
			sum(`weir_topic_replication_out_bytes_total{topic="copied"}`), sum(`weir_topic_replication_in_bytes_total{topic="copied"}`))
	}
}

// What clients push through telemetry is among the metrics (KIP-714).
func TestClientMetrics(t *testing.T) {
	b, err := testbed.StartNode(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "all", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "metrics", Value: kmsg.StringPtr("*")}, {Name: "interval.ms", Value: kmsg.StringPtr("100")},
	}}}
	if r := testbed.AskBroker[*kmsg.IncrementalAlterConfigsResponse](t, b, q); r.Resources[0].ErrorCode != 0 {
		t.Fatal(r.Resources[0])
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ClientID("shop"), kgo.DisableClientMetrics())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	asked, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(ctx, cl)
	if err != nil || asked.ErrorCode != 0 {
		t.Fatal(asked, err)
	}
	push := kmsg.NewPtrPushTelemetryRequest()
	push.ClientInstanceID, push.SubscriptionID = asked.ClientInstanceID, asked.SubscriptionID
	point := &otlp.NumberDataPoint{Value: &otlp.NumberDataPoint_AsDouble{AsDouble: 2.5}}
	push.Metrics, err = proto.Marshal(&otlp.MetricsData{ResourceMetrics: []*otlp.ResourceMetrics{{ScopeMetrics: []*otlp.ScopeMetrics{{Metrics: []*otlp.Metric{
		{Name: "org.a", Data: &otlp.Metric_Gauge{Gauge: &otlp.Gauge{DataPoints: []*otlp.NumberDataPoint{point}}}},
	}}}}}})
	if err != nil {
		t.Fatal(err)
	}
	if r, err := push.RequestWith(ctx, cl); err != nil || r.ErrorCode != 0 {
		t.Fatal(r, err)
	}
	for name, value := range testbed.Scrape(t, b) {
		if strings.HasPrefix(name, `weir_client_metric{client_id="shop",`) && strings.HasSuffix(name, `metric="org.a"}`) && value == 2.5 {
			return
		}
	}
	t.Error("there are no metrics of the client")
}
