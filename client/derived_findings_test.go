package client

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// mistakes is a broker whose clients make the mistakes that admin requests reveal.
type mistakes struct {
	*testing.T
	addr   string
	client *Client
}

func newMistakes(t *testing.T, opts ...brokertest.Option) (mistakes, *brokertest.Controller) {
	b := brokertest.Start(t, opts...)
	c, err := New(Properties{"bootstrap.servers": b.Addr()}, Admin, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return mistakes{t, b.Addr(), c}, brokertest.Control(t, b)
}

func (m mistakes) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m mistakes) connect(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(m.addr), kgo.FetchMaxWait(100*time.Millisecond))...)
	m.must(err)
	m.Cleanup(c.Close)
	return c
}

func (m mistakes) join(group string, isClassic bool, topics ...string) {
	opts := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(50 * time.Millisecond), kgo.Balancers(kgo.RangeBalancer())}
	if !isClassic {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	m.connect(opts...)
}

func (m mistakes) derive(topic string, stall time.Duration) (names []string, err error) {
	all, err := m.client.DeriveFindings(m.Context(), Derivation{Topic: topic, Timeout: time.Minute, Stall: stall})
	for _, f := range all {
		names = append(names, fmt.Sprintf("%s (%s)", f.Name, f.Subject()))
	}
	return names, err
}

func TestDeriveFindings(t *testing.T) {
	m, kafka := newMistakes(t, brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("group.consumer.min.heartbeat.interval.ms", "50"),
		brokertest.Set("group.consumer.heartbeat.interval.ms", "50"))
	admin := kadm.NewClient(m.client.Client)
	for _, topic := range []string{"a", "b", "trimmed"} {
		kafka.Produce(topic, make([]brokertest.NewRecord, 10)...)
	}
	trimmed := TopicPartition{"trimmed", 0}
	for group, offset := range map[string]int64{"behind": 2, "stopped": 2, "ahead": 8} {
		m.must(m.client.Commit(t.Context(), group, map[TopicPartition]int64{trimmed: offset}))
	}
	_, err := m.client.DeleteRecords(t.Context(), []TopicPartition{trimmed}, map[TopicPartition]int64{trimmed: 8})
	m.must(err)
	m.join("behind", true, "trimmed")
	m.join("ahead", true, "trimmed")
	m.join("idle", false, "a")
	m.join("idle", false, "a")
	m.join("mixed", true, "a")
	m.join("mixed", true, "b")
	producer := m.connect(kgo.TransactionalID("shop"), kgo.TransactionTimeout(10*time.Minute))
	m.must(producer.BeginTransaction())
	m.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "b"}).FirstErr())

	const loss, open = `retention-loss (group "behind", topic "trimmed")`, `open-transaction (topic "b", transactional id "shop")`
	var got []string
	testwait.Condition(t, "the groups are stable", func() bool {
		got, err = m.derive("", 0)
		return len(got) >= 4 && err == nil
	})
	// The order of the members decides which of the two topics is named.
	got[3] = strings.Replace(got[3], `"b"`, `"a"`, 1)
	want := []string{loss, open, `uneven-members (group "idle")`, `uneven-members (group "mixed", topic "a")`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if g, _, err := m.client.FindGroup(t.Context(), "idle"); g.Type != "Consumer" {
		t.Errorf("group idle has the type %q, %v; want Consumer", g.Type, err)
	}
	if got, err := m.derive("trimmed", 0); !slices.Equal(got, []string{loss}) || err != nil {
		t.Errorf("for one topic, got %q, %v", got, err)
	}
	if got, err := m.derive("", time.Hour); slices.Contains(got, open) || err != nil {
		t.Errorf("with a young transaction, got %q, %v", got, err)
	}

	for _, key := range []string{"ListOffsets", "DescribeProducers"} {
		kafka.Inject(brokertest.Fault{Keys: []string{key}, ClientID: "adminclient-1", Error: "TOPIC_AUTHORIZATION_FAILED", Times: -1})
	}
	got, err = m.derive("", 0)
	if text := fmt.Sprint(err); len(got) != 2 || !strings.Contains(text, "log start offsets") || !strings.Contains(text, "Read") {
		t.Errorf("without permissions on topics, got %q, %v", got, err)
	}
	_, err = admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts().
		TransactionalIDs("*").Clusters().Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral))
	m.must(err)
	testwait.Condition(t, "the missing permissions are reported", func() bool {
		_, err := m.derive("", 0)
		text := fmt.Sprint(err)
		return strings.Contains(text, "Describe on the cluster") && strings.Contains(text, "all transactional ids")
	})
}

func TestDeriveFindingsOfOldKafka(t *testing.T) {
	m, _ := newMistakes(t, brokertest.Set("emulate.version", "2.8"))
	if _, err := m.derive("", 0); !strings.Contains(fmt.Sprint(err), "needs Kafka 3.0") {
		t.Errorf("got the error %v, want one about the release", err)
	}
}
