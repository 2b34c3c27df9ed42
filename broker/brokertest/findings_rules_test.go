package brokertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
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

// findingsView reads findings as the commands do.
type findingsView struct {
	*testing.T
	*client.Client
}

func viewFindings(t *testing.T, address string) findingsView {
	c, err := client.New(client.Properties{"bootstrap.servers": address}, "test", io.Discard, kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return findingsView{t, c}
}

// await waits until there is a finding with these parts, or until there is none with them.
func (v findingsView) await(exists bool, parts ...string) {
	v.Helper()
	var all []findings.Finding
	defer func() {
		if v.Failed() {
			v.Log(all)
		}
	}()
	testwait.Condition(v, fmt.Sprint(exists, parts), func() bool {
		var err error
		all, err = v.Findings(v.Context())
		return err == nil && exists == slices.ContainsFunc(all, func(f findings.Finding) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(f.String(), part) })
		})
	})
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func beginTransaction(t *testing.T, address string) *kgo.Client {
	producer := newClient(t, address, kgo.TransactionalID("payments"), kgo.TransactionTimeout(10*time.Minute),
		kgo.ClientID("producer-payments"), kgo.RecordPartitioner(kgo.ManualPartitioner())) // Java's default id
	mustSucceed(t, producer.BeginTransaction())
	mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	return producer
}

func TestFindingsJoinTheFactsOfAllBrokers(t *testing.T) {
	cluster := brokertest.StartCluster(t, 3, brokertest.Set("findings.stall.ms", "240"))
	kafka, address := brokertest.Control(t, cluster), cluster.Addrs()[0]
	kafka.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 3})
	view := viewFindings(t, address)

	for id, place := range map[string]func([]byte, int32) int32{"java": partitioner.Murmur2, "rdkafka": partitioner.CRC32} {
		producer := newClient(t, address, kgo.ClientID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for i := range 10 {
			key := fmt.Append(nil, i)
			mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: key, Partition: place(key, 3)}).FirstErr())
		}
	}
	view.await(true, "mixed-partitioners", `"java"`, `"rdkafka"`)

	consumer := newConsumer(t, address, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	view.await(true, "starts-at-end", "20 records in 3 partitions")

	// The new leader has not seen the Produce request.
	kafka.MoveLeader("orders", 0, 2)
	producer := beginTransaction(t, address)
	kafka.MoveLeader("orders", 0, 3)
	view.await(true, "warning open-transaction", `"payments"`, "producer id")
	mustSucceed(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	view.await(false, "open-transaction")

	// A member that stayed subscribed to the topic that the reset deletes would be a new finding.
	consumer.Close()
	view.await(true, "starts-at-end")

	kafka.Inject(brokertest.Fault{Keys: []string{"ListGroups"}, Broker: new(int32(2)), Disconnect: true, Times: -1})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := view.Findings(ctx); err == nil || !strings.Contains(err.Error(), "broker 2") {
		t.Errorf("the error is %v, want one that names broker 2", err)
	}
	mustSucceed(t, cluster.Broker(1).Reset(t.Context()))
	view.await(false)
}

func TestFindingsObeyACLsAndTheMuteSetting(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "50"), brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	view := viewFindings(t, b.Addr())
	consumer := newConsumer(t, b.Addr(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	view.await(true, "starts-at-end")
	consumer.Close()
	beginTransaction(t, b.Addr())
	view.await(true, "notice open-transaction", "payments")
	var page strings.Builder
	mustSucceed(t, b.WriteMetrics(t.Context(), &page))
	if want := `weir_findings{name="open-transaction",severity="notice"} 1`; !strings.Contains(page.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}

	admin := kadm.NewClient(newClient(t, b.Addr()))
	for _, muted := range []string{"starts-at-end", ""} {
		_, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "findings.muted", Value: &muted}})
		mustSucceed(t, err)
		view.await(muted == "", "starts-at-end")
	}
	deny := func(acls *kadm.ACLBuilder) {
		_, err := admin.CreateACLs(t.Context(), acls.Allow("User:other").Operations(kadm.OpDescribe).
			ResourcePatternType(kmsg.ACLResourcePatternTypeLiteral))
		mustSucceed(t, err)
	}
	deny(kadm.NewACLs().TransactionalIDs("payments"))
	view.await(false, "payments")
	view.await(true, "open-transaction", "A transaction of producer id", "has been open for at least")
	deny(kadm.NewACLs().Groups("billing"))
	view.await(false, "starts-at-end")
	deny(kadm.NewACLs().Topics("orders"))
	view.await(false)
}

// Only the records that a consumer would deliver make an offset stuck.
func TestFindingsSkipAbortedRecords(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "120"))
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	view := viewFindings(t, b.Addr())
	consumer := newConsumer(t, b.Addr())
	mustSucceed(t, consumer.CommitRecords(t.Context(), receive(t, consumer, "tea")))
	mustSucceed(t, beginTransaction(t, b.Addr()).EndTransaction(t.Context(), kgo.TryAbort))
	testwait.Condition(t, "a stuck offset", func() bool {
		kafka.Produce("orders", order("milk"))
		all, _ := view.Findings(t.Context())
		return slices.ContainsFunc(all, func(f findings.Finding) bool { return f.Name == findings.StuckOffset })
	})
	view.await(true, "stayed at 1", "the record at offset 3")
	consumer.Close()
	view.await(false, "stuck-offset")
}

func TestFindingsOfAnEmulatedRelease(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("emulate.version", "2.8"))
	if _, err := viewFindings(t, b.Addr()).Findings(t.Context()); !errors.Is(err, client.ErrNoFindings) {
		t.Errorf("the error is %v, want %v", err, client.ErrNoFindings)
	}
}

func TestFindingAboutRecordsPastRetention(t *testing.T) {
	b := brokertest.Start(t)
	kafka, producer := brokertest.Control(t, b), newClient(t, b.Addr())
	for topic, configs := range map[string]map[string]string{
		"expires": nil, "recent": {"retention.ms": "31536000000"}, "forever": {"retention.ms": "-1"},
		"compacted": {"cleanup.policy": "compact"}, "stamped": {"message.timestamp.type": "LogAppendTime"},
	} {
		kafka.CreateTopic(brokertest.Topic{Name: topic, Config: configs})
		old := &kgo.Record{Topic: topic, Key: []byte("k"), Timestamp: time.Now().AddDate(0, -1, 0)}
		mustSucceed(t, producer.ProduceSync(t.Context(), old).FirstErr())
	}
	if all := kafka.Findings(); len(all) != 1 || all[0].Name != "expired-on-arrival" || all[0].Topic != "expires" {
		t.Errorf("got %v, want expired-on-arrival for one topic", all)
	}
}
