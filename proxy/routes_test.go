package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	weir "weir/broker"
	"weir/broker/brokertest"
	"weir/protocol"
)

// routed is a proxy in front of two clusters. The topics b.* live in the other one under their
// names, old.* as legacy_* and customers as crm.
type routed struct {
	t           testing.TB
	proxy       *Proxy
	log         *logs
	home, other *weir.Broker
	network     *network
}

func startRouted(t testing.TB) *routed {
	r := &routed{t: t, home: brokertest.Start(t), other: brokertest.Start(t), log: new(logs), network: new(network)}
	var err error
	r.proxy, err = Start(Config{
		Clusters: []Cluster{{
			Listen: "127.0.0.1:0", Upstream: []string{r.home.Addr()}, Single: true,
			Routes: []Route{{
				Topics: []string{"b.*"}, Renamed: []RenamedTopic{{"old.*", "legacy_*"}, {"customers", "crm"}},
				Upstream: []string{r.other.Addr()},
			}},
		}},
		Dial: r.network.dial, Logger: slog.New(slog.NewTextHandler(r.log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.proxy.Close() })
	return r
}

// network connects the proxy to brokers, except to one that is cut off.
type network struct {
	mu     sync.Mutex
	cutOff string // its address
	conns  []net.Conn
}

func (n *network) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if addr == n.cutOff {
		return nil, syscall.ECONNREFUSED
	}
	nc, err := new(net.Dialer).DialContext(ctx, kind, addr)
	n.conns = append(n.conns, nc)
	return nc, err
}

// cut cuts a broker off, and connects all others.
func (n *network) cut(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cutOff = addr
	for _, nc := range n.conns {
		if nc != nil && nc.RemoteAddr().String() == addr {
			nc.Close()
		}
	}
}

// connectTo returns a client of a broker or of the proxy.
func connectTo(t testing.TB, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.FetchMaxWait(100 * time.Millisecond)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (r *routed) client(opts ...kgo.Opt) *kgo.Client { return connectTo(r.t, r.proxy.Addr(), opts...) }

// createTopics creates topics with two partitions through the proxy.
func (r *routed) createTopics(topics ...string) {
	r.t.Helper()
	created, err := kadm.NewClient(r.client()).CreateTopics(r.t.Context(), 2, 1, nil, topics...)
	if err != nil || created.Error() != nil {
		r.t.Fatal(err, created.Error())
	}
}

// produce writes n records to each topic.
func (r *routed) produce(c *kgo.Client, n int, topics ...string) {
	r.t.Helper()
	var all []*kgo.Record
	for i := range n {
		for _, topic := range topics {
			all = append(all, &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, " ", i)})
		}
	}
	if err := c.ProduceSync(r.t.Context(), all...).FirstErr(); err != nil {
		r.t.Fatal(err)
	}
}

// poll reads until it has n records, and returns their values in order.
func poll(t testing.TB, c *kgo.Client, n int) (values []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for len(values) < n {
		fetched := c.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			t.Fatalf("%v, after %d of %d records: %v", err, len(values), n, values)
		}
		fetched.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	slices.Sort(values)
	return values
}

func topicNamesAt(t testing.TB, c *kgo.Client) string {
	t.Helper()
	topics, err := kadm.NewClient(c).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(topics.Names(), " ")
}

// Clients see the topics of two clusters as those of one. They write and read them, and a group
// goes on at its offsets.
func TestRoutes(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	topics := []string{"a", "b.x", "customers", "old.y"}
	r.createTopics(topics...)
	for c, want := range map[*kgo.Client]string{
		r.client(): "a b.x customers old.y", connectTo(t, r.home.Addr()): "a", connectTo(t, r.other.Addr()): "b.x crm legacy_y",
	} {
		if got := topicNamesAt(t, c); got != want {
			t.Errorf("topics %s, want %s", got, want)
		}
	}
	producer := r.client()
	r.produce(producer, 10, topics...)
	if id, _, err := producer.ProducerID(t.Context()); err != nil || id < 1<<62 {
		t.Errorf("producer id %d, %v", id, err)
	}
	group := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit()}
	reader := r.client(group...)
	if got := poll(t, reader, 40); len(got) != 40 || got[0] != "a 0" || got[10] != "b.x 0" || got[39] != "old.y 9" {
		t.Error(got)
	}
	if err := reader.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	reader.Close()
	r.produce(producer, 1, topics...)
	if got := strings.Join(poll(t, r.client(group...), 4), ", "); got != "a 0, b.x 0, customers 0, old.y 0" {
		t.Error(got)
	}
	there, err := kadm.NewClient(connectTo(t, r.other.Addr())).FetchOffsets(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	sum := int64(0)
	there.Each(func(o kadm.OffsetResponse) { sum += o.At })
	if sum != 30 {
		t.Errorf("the other cluster has offsets %v", there)
	}
}

// Clusters give producers the same ids, as each counts from 0 on. Records through the proxy must
// not be taken for those that a producer of the other cluster has written with the same id.
func TestRoutesProducerIDs(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("b.x")
	const producers = 3
	for range producers {
		for _, addr := range []string{r.other.Addr(), r.proxy.Addr()} {
			c := connectTo(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			for range 2 {
				r.produce(c, 1, "b.x")
			}
		}
	}
	if got := poll(t, r.client(kgo.ConsumeTopics("b.x")), 2*2*producers); len(got) != 2*2*producers {
		t.Errorf("%d records", len(got))
	}
}

// A request that would need both clusters gets an error that says why.
func TestRoutesRefuse(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("a", "b.x")
	producer := r.client(kgo.TransactionalID("tx"), kgo.RecordRetries(3))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "b.x", Value: []byte("v")}).FirstErr()
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a transaction with a topic of another cluster: %v", err)
	}
	if err := producer.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Error(err)
	}
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group = "new"
	beat.MemberID = "m"
	beat.RebalanceTimeoutMillis = 1000
	beat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	beat.SubscribedTopicNames = []string{"a", "b.x"}
	resp, err := beat.RequestWith(t.Context(), r.client())
	if err != nil || !errors.Is(kerr.ErrorForCode(resp.ErrorCode), kerr.InvalidRequest) ||
		!strings.Contains(*resp.ErrorMessage, "Topic b.x is in a different cluster") {
		t.Errorf("%+v, %v", resp, err)
	}
	if !strings.Contains(r.log.String(), "Topic b.x is in a different cluster than this transaction") {
		t.Error("the log does not say why")
	}
}

// While one cluster is down, the topics of the other work, also for new clients, and clients still
// see all topics. Afterwards everything works again.
func TestRoutesToClusterThatIsDown(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("a", "b.x")
	old := r.client()
	r.produce(old, 1, "a", "b.x")
	for addr, topics := range map[string][2]string{r.home.Addr(): {"a", "b.x"}, r.other.Addr(): {"b.x", "a"}} {
		r.network.cut(addr)
		down, up := topics[0], topics[1]
		r.produce(old, 1, up)
		recent := r.client()
		r.produce(recent, 1, up)
		if got := topicNamesAt(t, recent); got != "a b.x" {
			t.Errorf("without %s, clients see the topics %s", addr, got)
		}
		impatient := r.client(kgo.RecordDeliveryTimeout(time.Second))
		err := impatient.ProduceSync(t.Context(), &kgo.Record{Topic: down}).FirstErr()
		if !errors.Is(err, kgo.ErrRecordTimeout) && !errors.Is(err, kerr.LeaderNotAvailable) {
			t.Errorf("without %s, a record for topic %s gets %v", addr, down, err)
		}
		r.network.cut("")
		r.produce(r.client(), 1, "a", "b.x")
		r.produce(old, 1, "a", "b.x")
	}
}

// Administrators see and change groups that have offsets in several clusters, or only in another
// than the home.
func TestRoutesGroupAdmin(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("a", "b.x")
	admin := kadm.NewClient(r.client())
	commit := func(group string, topics ...string) {
		t.Helper()
		offsets := kadm.Offsets{}
		for _, topic := range topics {
			offsets.Add(kadm.Offset{Topic: topic, Partition: 1, At: 7, LeaderEpoch: -1})
		}
		if err := admin.CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	commit("both", "a", "b.x")
	commit("elsewhere", "b.x")
	listed, err := admin.ListGroups(t.Context())
	if err != nil || strings.Join(listed.Groups(), " ") != "both elsewhere" {
		t.Errorf("groups %v, %v", listed, err)
	}
	described, err := admin.DescribeGroups(t.Context(), "both", "elsewhere")
	if err != nil || described["both"].State != "Empty" || described["elsewhere"].State != "Empty" {
		t.Errorf("groups %+v, %v", described, err)
	}
	var set kadm.TopicsSet
	set.Add("b.x", 1)
	if deleted, err := admin.DeleteOffsets(t.Context(), "both", set); err != nil || deleted.Error() != nil {
		t.Error(err, deleted)
	}
	offsets, err := admin.FetchOffsets(t.Context(), "both")
	if _, ok := offsets.Lookup("b.x", 1); err != nil || ok || len(offsets["a"]) != 1 {
		t.Errorf("offsets %v, %v", offsets, err)
	}
	commit("both", "b.x")
	if deleted, err := admin.DeleteGroups(t.Context(), "both", "elsewhere"); err != nil || deleted.Error() != nil {
		t.Error(err, deleted)
	}
	for _, addr := range []string{r.home.Addr(), r.other.Addr(), r.proxy.Addr()} {
		left, err := kadm.NewClient(connectTo(t, addr)).ListGroups(t.Context())
		if err != nil || len(left) > 0 {
			t.Errorf("%s still has groups %v, %v", addr, left, err)
		}
	}
}

// The status names each cluster, and the metrics name brokers as clients do.
func TestRoutesStatus(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("b.x")
	r.produce(r.client(), 1, "b.x")
	get := func(path string) string {
		w := httptest.NewRecorder()
		r.proxy.Status().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		return w.Body.String()
	}
	r.network.cut(r.other.Addr())
	if got := get("/readyz"); !strings.HasPrefix(got, ": ok\n route 1: connection refused") {
		t.Errorf("status %q", got)
	}
	const want = `weir_proxy_requests_total{broker="1000001",cluster="",key="Produce"} 1`
	for range 10_000 { // a response is counted after it was written
		if strings.Contains(get("/metrics"), want) {
			return
		}
		wait(t)
	}
	t.Errorf("the metrics lack %s", want)
}

// Only a current member of a group can commit offsets, wherever the topic lives.
func TestRoutesFenceMembers(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("b.x")
	r.produce(r.client(), 1, "b.x")
	reader := r.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("b.x"), kgo.DisableAutoCommit())
	poll(t, reader, 1)
	member, generation := reader.GroupMetadata()
	c := dial(t, r.proxy.Addr())
	for _, who := range []struct {
		member     string
		generation int32
		want       error
	}{
		{member, generation, nil}, {member, generation + 1, kerr.IllegalGeneration},
		{"someone", generation, kerr.UnknownMemberID}, {"", -1, kerr.UnknownMemberID},
	} {
		q := kmsg.NewPtrOffsetCommitRequest()
		q.Group = "g"
		q.MemberID = who.member
		q.Generation = who.generation
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Offset = 5
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic = "b.x"
		topic.Partitions = append(topic.Partitions, partition)
		q.Topics = append(q.Topics, topic)
		q.Version = 8
		got := kerr.ErrorForCode(c.ask(q).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		if !errors.Is(got, who.want) {
			t.Errorf("member %q of generation %d: %v, want %v", who.member, who.generation, got, who.want)
		}
	}
}

// If a cluster was restored from a copy of the other, topics in both have the same id. Clients see
// only the first of them.
func TestRoutesToCopy(t *testing.T) {
	var all []*fake
	for range 2 {
		f := newFake(t)
		f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
			if q, ok := req.(*kmsg.ApiVersionsRequest); ok {
				r := q.ResponseKind().(*kmsg.ApiVersionsResponse)
				r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.Metadata), MaxVersion: 12}}
				return r
			}
			q := req.(*kmsg.MetadataRequest)
			r := metadataOf(f)
			r.Version = h.Version
			for _, name := range []string{"a", "b"} {
				if q.Topics == nil || slices.ContainsFunc(q.Topics, func(topic kmsg.MetadataRequestTopic) bool { return *topic.Topic == name }) {
					topic := kmsg.NewMetadataResponseTopic()
					topic.Topic = &name
					topic.TopicID = [16]byte{name[0]}
					r.Topics = append(r.Topics, topic)
				}
			}
			return r
		}
		all = append(all, f.run(t))
	}
	p, log := start(t, Cluster{Single: true, Routes: []Route{{
		Topics: []string{"b"}, Renamed: []RenamedTopic{{"copy.a", "a"}}, Upstream: []string{all[1].addr()},
	}}}, all[0].addr())
	got := ""
	for _, topic := range dial(t, p.Addr()).ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse).Topics {
		got += fmt.Sprintf("%s %d, ", *topic.Topic, topic.ErrorCode)
	}
	if want := fmt.Sprintf("a 0, copy.a %d, b 0, ", protocol.InvalidTopicException); got != want {
		t.Errorf("topics %s want %s", got, want)
	}
	if !strings.Contains(log.String(), "the same id as a topic in another cluster") {
		t.Error("the log does not say why")
	}
}

// New routes apply to connected clients.
func TestRoutesReload(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	r.createTopics("a", "b.x")
	c := r.client()
	r.produce(c, 1, "a", "b.x")
	routed := *r.proxy.clusters[0].config()
	routed.Routes = []Route{{Topics: []string{"a*"}, Upstream: []string{r.other.Addr()}}}
	if err := r.proxy.Reload([]Cluster{routed}); err != nil {
		t.Fatal(err)
	}
	r.createTopics("a.2")
	r.produce(c, 1, "a.2")
	if got := topicNamesAt(t, connectTo(t, r.other.Addr())); got != "a.2 b.x" {
		t.Errorf("the other cluster has topics %s", got)
	}
	routed.Routes = nil
	if err := r.proxy.Reload([]Cluster{routed}); err != nil {
		t.Fatal(err)
	}
	if got := topicNamesAt(t, c); got != "a" {
		t.Errorf("without routes, clients see the topics %s", got)
	}
}

// A cluster that accepts connections but no longer answers does not stop the others.
func TestRoutesToClusterThatHangs(t *testing.T) {
	t.Parallel()
	home := brokertest.Start(t)
	hanging := newFake(t)
	hanging.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		switch q := req.(type) {
		case *kmsg.ApiVersionsRequest:
			r := q.ResponseKind().(*kmsg.ApiVersionsResponse)
			for _, api := range protocol.APIs {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: api.Key, MinVersion: api.Min, MaxVersion: api.Max})
			}
			return r
		case *kmsg.MetadataRequest:
			if q.Topics != nil && len(q.Topics) == 0 { // the proxy asks only for brokers
				return version(metadataOf(hanging), h.Version)
			}
		}
		return nil
	}
	hanging.run(t)
	p, _ := start(t, Cluster{Single: true, Routes: []Route{{Topics: []string{"b"}, Upstream: []string{hanging.addr()}}}}, home.Addr())
	c := connectTo(t, p.Addr(), kgo.AllowAutoTopicCreation())
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := topicNamesAt(t, c); got != "a" { // this asks both clusters
		t.Errorf("topics %s", got)
	}
}
