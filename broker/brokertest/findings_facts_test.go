package brokertest_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/report/findings"
	"weir/internal/report/partitioner"
	"weir/internal/testkit/testwait"
)

// awaitOfGroup waits until a finding or fact about the group billing matches a pattern, or none does.
func (v findingsView) awaitOfGroup(exists bool, pattern string) {
	v.Helper()
	var report findings.Report
	defer func() {
		if v.Failed() {
			v.Log(report.All)
		}
	}()
	matches := regexp.MustCompile(pattern).MatchString
	testwait.Condition(v, fmt.Sprint(exists, " ", pattern), func() bool {
		var err error
		report, err = v.FindingsAndFacts(v.Context())
		return err == nil && exists == slices.ContainsFunc(report.OfGroup("billing", []string{"orders"}),
			func(f findings.Finding) bool { return matches(f.String()) })
	})
}

func joinBilling(assignor string, sessionMs int32, topics ...string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: "billing", ProtocolType: "consumer", SessionTimeoutMillis: sessionMs, RebalanceTimeoutMillis: 1_200_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: assignor, Metadata: (&kmsg.ConsumerMemberMetadata{Topics: topics}).AppendTo(nil)}},
	}
}

// sendJoin also sends the second request, with the member id.
func sendJoin(ctx context.Context, c *kgo.Client, q *kmsg.JoinGroupRequest) (*kmsg.JoinGroupResponse, error) {
	resp, err := q.RequestWith(ctx, c)
	if err != nil || resp.MemberID == "" {
		return resp, err
	}
	q.MemberID = resp.MemberID
	return q.RequestWith(ctx, c)
}

// rawMember joins a group that assigns it the first partitions of orders.
func rawMember(t *testing.T, address string, partitions int, topics ...string) *kgo.Client {
	c := newClient(t, address, kgo.ClientID("app"), kgo.ConnIdleTimeout(10*time.Minute))
	joined, err := sendJoin(t.Context(), c, joinBilling("range", 600_000, topics...))
	mustSucceed(t, err)
	a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: []int32{0, 1, 2}[:partitions]}}}
	_, err = c.Request(t.Context(), &kmsg.SyncGroupRequest{
		Group: "billing", Generation: joined.Generation, MemberID: joined.MemberID, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: a.AppendTo(nil)}},
	})
	mustSucceed(t, err)
	return c
}

// fetchStart fetches offset 0 of a partition of orders with read_committed.
func fetchStart(t *testing.T, c *kgo.Client, partition int32) {
	topics, err := kadm.NewClient(c).ListTopics(t.Context(), "orders")
	mustSucceed(t, err)
	q, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.PartitionMaxBytes, q.IsolationLevel = partition, 1000, 1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	_, err = c.Broker(int(topics["orders"].Partitions[partition].Leader)).Request(t.Context(), q)
	mustSucceed(t, err)
}

func TestFactsInACluster(t *testing.T) {
	cluster := brokertest.StartCluster(t, 3)
	kafka, address, ctx := brokertest.Control(t, cluster), cluster.Addrs()[0], t.Context()
	kafka.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 3})
	kafka.Produce("orders", order("tea"))
	view := viewFindings(t, address)
	member := rawMember(t, address, 2, "orders", "ordres")
	coordinator := kadm.NewClient(view.Client.Client).FindGroupCoordinators(ctx, "billing")["billing"].NodeID
	kafka.MoveLeader("orders", 0, coordinator%3+1)

	view.awaitOfGroup(true, `^fact missing-topic .*"ordres".*subscribes.*Did you mean "orders"`)
	view.awaitOfGroup(true, `^fact unassigned-partitions .*No member has partition 2,`)
	view.awaitOfGroup(true, `^fact nothing-committed .*in partition 0,`)
	lags, err := view.GroupLags(ctx, []client.Group{{ID: "billing"}})
	if mustSucceed(t, err); len(lags[0].Partitions) != 3 {
		t.Errorf("the lag covers %v, want the 3 subscribed partitions", lags[0].Partitions)
	}

	producer := beginTransaction(t, address)
	for range 3 {
		view.awaitOfGroup(false, `repeated-delivery|disconnected-member`)
		fetchStart(t, member, 0)
	}
	view.awaitOfGroup(true, `^fact repeated-delivery .*Offset 0 of partition 0 .* 3 times`)
	view.awaitOfGroup(true, `^fact open-transaction \(group "billing".*"payments".*offset 1 of partition 0`)
	mustSucceed(t, producer.EndTransaction(ctx, kgo.TryCommit))
	view.awaitOfGroup(false, `open-transaction`)

	other := newClient(t, address, kgo.ClientID("other"))
	for _, q := range []*kmsg.JoinGroupRequest{joinBilling("sticky", 600_000), joinBilling("range", 0)} {
		_, err = sendJoin(ctx, other, q)
		mustSucceed(t, err)
	}
	view.awaitOfGroup(true, `^fact rejected-requests .*"other".*INCONSISTENT_GROUP_PROTOCOL.*\[sticky\]`)
	view.awaitOfGroup(true, `INVALID_SESSION_TIMEOUT.* of 0 ms`)
	if other.ProduceSync(ctx, &kgo.Record{Topic: "orders", Timestamp: time.Now().AddDate(1, 0, 0)}).FirstErr() == nil {
		t.Fatal("a record from the future was accepted")
	}
	view.awaitOfGroup(true, `Produce request of client "other".*INVALID_TIMESTAMP.*is not within`)
	_, err = kadm.NewClient(other).ListTopics(ctx, "order")
	mustSucceed(t, err)
	view.awaitOfGroup(true, `^fact missing-topic \(topic "order"\).*Did you mean "orders"`)

	member.Close()
	view.awaitOfGroup(true, `^fact disconnected-member .*"app".*another [5-9] minutes.*group.remove.disconnected.members=true`)
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err = kafka.API.WaitCaughtUp(short, "billing", 0); !regexp.MustCompile(`fact disconnected-member|may be missing`).MatchString(fmt.Sprint(err)) {
		t.Errorf("the wait failed with %v", err)
	}

	// The broker does not read from a connection while its JoinGroup waits.
	go func() { _, _ = sendJoin(ctx, other, joinBilling("range", 600_000, "refunds")) }()
	view.awaitOfGroup(true, `missing-topic .*"refunds"`)
	other.Close()
	view.awaitOfGroup(true, `disconnected-member .*"other".*10 minutes after this rebalance`)

	view.await(false) // as older commands ask
	found, err := kafka.API.Findings(ctx)
	if mustSucceed(t, err); len(found.Findings) > 0 || len(found.Facts) == 0 || !strings.Contains(found.Text, "Did you mean") {
		t.Errorf("the control API returned %+v, want only facts", found)
	}
	var page strings.Builder
	if mustSucceed(t, cluster.Broker(coordinator).WriteMetrics(ctx, &page)); strings.Contains(page.String(), "weir_findings{") {
		t.Error("the metrics count facts")
	}
}

func TestFactsObeyACLs(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	brokertest.Control(t, b).Produce("orders", order("tea"))
	view, member := viewFindings(t, b.Addr()), rawMember(t, b.Addr(), 1, "orders", "ordres")
	beginTransaction(t, b.Addr())
	fetchStart(t, member, 0)
	create := func(acls *kadm.ACLBuilder) {
		_, err := kadm.NewClient(member).CreateACLs(t.Context(), acls.Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral))
		mustSucceed(t, err)
	}
	create(kadm.NewACLs().Topics("orders").Allow("User:ANONYMOUS"))
	fetchStart(t, member, 0)
	view.awaitOfGroup(true, `"app".*TOPIC_AUTHORIZATION_FAILED`)
	view.awaitOfGroup(true, `payments`)
	create(kadm.NewACLs().TransactionalIDs("payments").Deny("User:ANONYMOUS"))
	view.awaitOfGroup(false, `payments`)
	view.awaitOfGroup(true, `A transaction of producer id \d+ (is|has been) open.* so read_committed`)
	create(kadm.NewACLs().Topics("orders").Deny("User:ANONYMOUS"))
	view.awaitOfGroup(false, `orders`)
	view.awaitOfGroup(true, `ordres`)
	create(kadm.NewACLs().Groups("billing").Deny("User:ANONYMOUS"))
	view.awaitOfGroup(false, `.`)
}

func TestFindingsCountOnlyExpiredRecords(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "50"))
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"), order("milk"), order("rice"))
	mustSucceed(t, beginTransaction(t, b.Addr()).EndTransaction(t.Context(), kgo.TryAbort))
	admin, offsets := kadm.NewClient(newClient(t, b.Addr())), kadm.Offsets{}
	offsets.AddOffset("orders", 0, 1, -1)
	mustSucceed(t, admin.CommitAllOffsets(t.Context(), "billing", offsets))
	rawMember(t, b.Addr(), 1, "orders")
	_, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("0")}}, "orders")
	mustSucceed(t, err)
	testwait.Condition(t, "a finding", func() bool {
		kafka.Clean("orders")
		return len(kafka.Findings()) > 0
	})
	if f := kafka.Findings()[0]; !strings.Contains(f.Evidence, "deleted up to 2 records") {
		t.Errorf("got %v, want the 2 records before the aborted transaction", f)
	}
}

func TestFindingsAboutPlainProducersAndTheControlAPI(t *testing.T) {
	b := brokertest.Start(t)
	kafka, view := brokertest.Control(t, b), viewFindings(t, b.Addr())
	kafka.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 3})
	for i := range 100 {
		r := order("tea")
		r.Key = fmt.Append(nil, i)
		kafka.Produce("orders", r)
		c := newClient(t, b.Addr(), kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		mustSucceed(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: r.Key, Partition: partitioner.CRC32(r.Key, 3)}).FirstErr())
		c.Close()
	}
	view.await(true, "notice producer-churn")
	view.await(true, "warning mixed-partitioners", "the control API", "crc32")
	view.await(false, "mixed-partitioners", "For client")
}

func TestFactsAfterARestart(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	rawMember(t, b.Addr(), 1, "orders")
	kafka.Stop(1)
	kafka.Start(1)
	viewFindings(t, b.Addr()).awaitOfGroup(true, `^fact disconnected-member .*has moved or restarted.*"app".*no heartbeat`)
}

func TestFactsAboutOffsetsInATransaction(t *testing.T) {
	b, ctx := brokertest.Start(t), t.Context()
	brokertest.Control(t, b).Produce("orders", order("tea"))
	producer := beginTransaction(t, b.Addr())
	id, epoch, err := producer.ProducerID(ctx)
	mustSucceed(t, err)
	topics, err := kadm.NewClient(producer).ListTopics(ctx, "orders")
	mustSucceed(t, err)
	_, err = producer.Request(ctx, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: "payments", Group: "billing", ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}},
		}},
	})
	mustSucceed(t, err)
	newClient(t, b.Addr(), kgo.ClientID("successor"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	viewFindings(t, b.Addr()).awaitOfGroup(true, `^fact open-transaction .*"successor".*UNSTABLE_OFFSET_COMMIT`)
}

func TestFactsAboutATopicThatCannotBeCreated(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("default.replication.factor", "3"))
	_, err := newClient(t, b.Addr()).Request(t.Context(),
		&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
	mustSucceed(t, err)
	report, err := viewFindings(t, b.Addr()).FindingsAndFacts(t.Context())
	if len(report.All) != 1 || report.All[0].Name != findings.MissingTopic {
		t.Errorf("got %v, %v; want missing-topic", report.All, err)
	}
}
