package branch_test

import (
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	. "weir/broker/internal/remote/branch"
	"weir/broker/internal/remote/source"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

func newSource(t *testing.T, address string) *source.Client {
	t.Helper()
	s := source.New(source.Config{
		Seeds:    []string{address},
		Dial:     (&net.Dialer{}).DialContext,
		Timeout:  testwait.Limit,
		Patience: 2 * time.Second,
	})
	t.Cleanup(s.Close)
	return s
}

func newKafkaClient(t *testing.T, address string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address),
		kgo.AlwaysRetryEOF(), // a broker that stops can close a connection before responding
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// produceAt writes a record with a timestamp.
func produceAt(t *testing.T, client *kgo.Client, topic string, ms int64) {
	t.Helper()
	r := &kgo.Record{Topic: topic, Value: []byte("v"), Timestamp: time.UnixMilli(ms)}
	if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// TestReadPoint branches a broker with an open transaction, internal topics and groups.
func TestReadPoint(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	client := newKafkaClient(t, b.Addr())
	adm := kadm.NewClient(client)
	policy := "compact"
	if _, err := adm.CreateTopic(t.Context(), 2, 1, map[string]*string{"cleanup.policy": &policy},
		"orders.eu"); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "orders", "other", "__remote_log_metadata", SchemasTopic); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		produceAt(t, client, "orders", int64(1000+i))
	}
	open := newKafkaClient(t, b.Addr(), kgo.TransactionalID("open"))
	if err := open.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produceAt(t, open, "orders", 2000)
	produceAt(t, client, "orders", 2001)
	commit := kadm.Offsets{}
	commit.AddOffset("orders", 0, 12, 0) // after the open transaction
	commit.AddOffset("other", 0, 0, -1)
	if err := adm.CommitAllOffsets(t.Context(), "g", commit); err != nil {
		t.Fatal(err)
	}

	s := newSource(t, b.Addr())
	topics := regexp.MustCompile(`orders|orders\..*|_sch|__remote.*`)
	p, err := ReadPoint(t.Context(), s, Options{Topics: topics})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for i := range p.Topics {
		names = append(names, p.Topics[i].Name)
	}
	if !slices.Equal(names, []string{SchemasTopic, "orders", "orders.eu"}) {
		t.Fatalf("got the topics %v", names)
	}
	orders := p.Topics[1]
	if got := orders.Partitions[0]; got.First != 0 || got.End != 10 || len(got.Epochs) != 1 {
		t.Errorf("got %+v, want the offsets 0 to 10", got)
	}
	if got := p.Topics[2]; len(got.Partitions) != 2 || got.Settings["cleanup.policy"] != policy {
		t.Errorf("got %+v", got)
	}
	want := []Group{{"g", []Offset{{Topic: "orders", Offset: 10, LeaderEpoch: -1}}}}
	if !reflect.DeepEqual(p.Groups, want) {
		t.Errorf("got the groups %+v, want %+v", p.Groups, want)
	}

	p, err = ReadPoint(t.Context(), s, Options{Topics: topics, At: time.UnixMilli(1004)})
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Topics[1].Partitions[0].End; got != 4 || p.Groups[0].Offsets[0].Offset != 4 {
		t.Errorf("at a time: end %d, groups %+v, want offset 4", got, p.Groups)
	}
	dir := t.TempDir()
	if err := p.Save(dir); err != nil {
		t.Fatal(err)
	}
	loaded, err := LoadPoint(dir)
	if err != nil || !reflect.DeepEqual(loaded, p) {
		t.Errorf("loaded %+v, %v, want %+v", loaded, err, p)
	}
}

// TestReadPointWithoutPermission branches as a user with permission to read one topic
// and to describe another.
func TestReadPointWithoutPermission(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("authorizer.class.name",
		"org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("allow.everyone.if.no.acl.found", "true"))
	client := newKafkaClient(t, b.Addr())
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "mine", "seen", "hidden"); err != nil {
		t.Fatal(err)
	}
	for topic, operation := range map[string]kadm.ACLOperation{
		"mine": kadm.OpRead, "seen": kadm.OpDescribe, "hidden": kadm.OpWrite,
	} {
		who := "User:ANONYMOUS"
		if topic == "hidden" {
			who = "User:other"
		}
		acl := kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).
			Operations(operation).Allow(who).AllowHosts()
		if _, err := adm.CreateACLs(t.Context(), acl); err != nil {
			t.Fatal(err)
		}
	}
	var log strings.Builder
	p, err := ReadPoint(t.Context(), newSource(t, b.Addr()), Options{
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Topics) != 1 || p.Topics[0].Name != "mine" || len(p.Topics[0].Settings) != 0 {
		t.Errorf("got the topics %+v, want mine", p.Topics)
	}
	for _, want := range []string{"lacks Read permission", "default topic configs"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not say that %s:\n%s", want, &log)
		}
	}
}

func TestPointHasAllKeys(t *testing.T) {
	b := brokertest.Start(t)
	client := newKafkaClient(t, b.Addr())
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, protocol.KeyTopic); err != nil {
		t.Fatal(err)
	}
	produceAt(t, client, protocol.KeyTopic, 2000)
	p, err := ReadPoint(t.Context(), newSource(t, b.Addr()), Options{Topics: regexp.MustCompile("orders"), At: time.UnixMilli(1000)})
	if err != nil || len(p.Topics) != 1 || p.Topics[0].Partitions[0].End != 1 {
		t.Errorf("got %+v, %v", p, err)
	}
}
