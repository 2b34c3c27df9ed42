package console

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/broker/brokertest"
)

// writeAs produces records with a client id.
func (s *setup) writeAs(id string, opts []kgo.Opt, records ...*kgo.Record) {
	s.Helper()
	c := must(kgo.NewClient(append(opts, kgo.SeedBrokers(s.brokers()...), kgo.ClientID(id),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RetryBackoffFn(func(int) time.Duration { return 0 }))...))
	defer c.Close()
	_ = c.BeginTransaction() // fails without a transactional id
	if err := c.ProduceSync(s.Context(), records...).FirstErr(); err != nil {
		s.Fatal(err)
	}
}

func TestFlowOfCluster(t *testing.T) {
	b := brokertest.StartCluster(t, 3)
	s, kafka := show(t, Config{}, b.Addrs()...), brokertest.Control(t, b)
	s.contains(s.get("/flow", 200), "No topics yet")
	s.create("orders", 3)
	s.create("idle", 1)
	lost := kafka.Inject(brokertest.Fault{Keys: []string{"Produce"}, LoseResponse: true})
	s.writeAs("<shop>", nil, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders", Partition: 1}, &kgo.Record{Topic: "orders", Partition: 2})
	lost.Wait(1)
	offsets := kadm.Offsets{}
	for p := range int32(3) {
		offsets.AddOffset("orders", p, int64(p%2), -1)
	}
	if err := s.admin.CommitAllOffsets(t.Context(), "orders", offsets); err != nil {
		t.Fatal(err)
	}
	page := s.get("/flow", 200)
	s.contains(page, "with kgo 3 records", "lag 2", "client <shop>", "topic idle", "group orders") // the retry does not count
	s.lacks(page, "at least", "__consumer_offsets")
	s.contains(s.source("/flow", 200), `href="/flow?client=%3Cshop%3E"`, `href="/topics/orders"`, `href="/group?id=orders"`)
	s.lacks(s.get("/flow?focus=%3Cshop%3E", 200), "topic idle", "lag 2")
	s.contains(s.get("/flow?focus=orders", 200), "Choose the topic or the group")
	s.contains(s.get("/flow?topic=odrers", 404), "The flow has no topic “odrers”. Did you mean “orders”?")

	kafka.Stop(3)
	s.awaitText("/flow", "broker 3: it is offline")
	s.contains(s.get("/flow", 200), "at least 2 records")
}

// A partition without a committed offset counts, also while it is offline.
func TestFlowLagOfUncommittedPartition(t *testing.T) {
	b := brokertest.StartCluster(t, 3)
	s, kafka := show(t, Config{}, b.Addrs()...), brokertest.Control(t, b)
	s.create("orders", 2)
	kafka.MoveLeader("orders", 0, 1)
	kafka.MoveLeader("orders", 1, 3)
	s.writeAs("shop", nil, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders", Partition: 1})
	if err := s.admin.CommitAllOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}}); err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/flow", 200), "lag up to 1")
	kafka.Stop(3)
	s.awaitText("/flow", "lag unknown")
	s.contains(s.get("/group?id=billing", 200), "The end offset of 1 partition is unknown")
}

func TestFlowBeginsAgain(t *testing.T) {
	b := brokertest.Start(t)
	s, kafka := show(t, Config{}, b.Addr()), brokertest.Control(t, b)
	kafka.CreateTopic(brokertest.Topic{Name: "orders"})
	for _, empty := range []func(){func() { brokertest.Reset(t, b) }, func() { must(s.admin.DeleteTopic(t.Context(), "orders")) }} {
		s.writeAs("earlier", nil, &kgo.Record{Topic: "orders"})
		s.contains(s.get("/flow", 200), "client earlier")
		empty()
		kafka.CreateTopic(brokertest.Topic{Name: "orders"})
		s.lacks(s.get("/flow", 200), "client earlier")
	}
}

func TestFlowWithoutProducers(t *testing.T) {
	s := start(t, brokertest.Set("emulate.version", "3.7"))
	s.create("orders", 1)
	s.writeAs("shop", nil, &kgo.Record{Topic: "orders"})
	if err := s.admin.CommitAllOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}}}); err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/flow", 200), "The producers are unknown", "lag 1", "group billing")
}

func TestFlowRespectsACLs(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	login := kgo.SASL(scram.Auth{User: "admin", Pass: "hush"}.AsSha512Mechanism())
	for _, topic := range []string{"orders", "secret"} {
		admin.post("/create", 200, "name", topic)
		admin.writeAs(topic+"-app", []kgo.Opt{login}, &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("secret-value")})
	}
	admin.writeAs("producer-secret-id", []kgo.Opt{login, kgo.TransactionalID("secret-id")}, &kgo.Record{Topic: "orders"})
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "describe", "resource", "topic",
		"name", "orders", "pattern", "literal")
	admin.contains(admin.get("/flow", 200), "producer-secret-id", "secret-app")

	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.awaitText("/flow", "client orders-app")
	bob.contains(bob.get("/flow", 200), "(hidden)", "lacks the Describe permission")
	bob.contains(bob.get("/flow/key?key=k", 200), "Not searched, because your user lacks Read: orders.")
	bob.lacks(bob.source("/flow", 200)+bob.source("/flow/key?key=k", 200), "secret")
}

func TestFollowKey(t *testing.T) {
	s := start(t)
	for _, topic := range []string{"orders", "bills", "many"} {
		s.create(topic, 2)
	}
	write := func(topic, key, value string, partition int32, age time.Duration) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Partition: partition, Timestamp: time.Now().Add(-age)}
	}
	s.produce(write("orders", "17", "v-placed", 0, 4*time.Minute), write("orders", "17", "v-old", 0, 2*time.Hour),
		write("bills", "17", "v-billed", 1, 3*time.Minute), write("orders", "17", "v-shipped", 1, time.Minute),
		write("bills", "170", "v-other", 0, time.Minute))
	for query, want := range map[string]string{
		"":                              "placed billed shipped",
		"&since=":                       "old placed billed shipped",
		"&since=3h&topics=orders,+many": "old placed shipped",
	} {
		var got []string
		page := s.get("/flow/key?key=17"+query, 200)
		for word := range strings.FieldsSeq(page) {
			if value, ok := strings.CutPrefix(word, "v-"); ok {
				got = append(got, value)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: found %q, want %q", query, got, want)
		}
		s.contains(page, fmt.Sprintf("Found %d records", len(got)))
	}
	s.contains(s.get("/flow/key?key=17&topics=odrers", 400), "no topic “odrers”")
	s.contains(s.get("/flow/key?key=17&since="+url.QueryEscape("some time"), 400), "Enter a time in “Since”")

	var many []*kgo.Record
	for range 2 * keyRows {
		many = append(many, write("many", "17", "x", 0, 0))
	}
	s.produce(many...)
	s.contains(s.get("/flow/key?key=17", 200), "Found at least", "the oldest 200 of those found.", "Records may be missing from 1 topic", "more matches")
	s.pages.searchTime = 0
	s.contains(s.get("/flow/key?key=17", 200), "Nothing found so far. Searched 0 topics", "Records may be missing from 3 topics")
}
