package proxy

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/filter/access"
)

const testMember = "AAAAAAAAAAAAAAAAAAAAAQ"

// configOf returns the configuration of the only cluster of a proxy.
func configOf(p *Proxy) Cluster {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	return *p.clusters[0].config()
}

// reloadWith reloads the only cluster of a proxy after a change.
func reloadWith(t *testing.T, p *Proxy, change func(*Cluster)) {
	t.Helper()
	v := configOf(p)
	change(&v)
	if err := p.Reload([]Cluster{v}); err != nil {
		t.Fatal(err)
	}
}

// deny reloads a proxy with a rule that denies a topic.
func deny(t *testing.T, p *Proxy, topic string, keys ...string) {
	t.Helper()
	f, err := access.New(access.Config{Rules: []access.Rule{{Topics: []string{topic}, Keys: keys}}})
	if err != nil {
		t.Fatal(err)
	}
	reloadWith(t, p, func(v *Cluster) { v.Filters = []filter.Filter{f} })
}

// createTopicIDs creates topics, and returns their names by id.
func createTopicIDs(t *testing.T, c *kgo.Client, topics ...string) map[[16]byte]string {
	t.Helper()
	created, err := kadm.NewClient(c).CreateTopics(t.Context(), 1, 1, nil, topics...)
	if err != nil || created.Error() != nil {
		t.Fatal(err, created.Error())
	}
	names := map[[16]byte]string{}
	for name, topic := range created {
		names[topic.ID] = name
	}
	return names
}

// regexMember is a member of the group g that subscribes to app.*. Like Java's consumer, it sends its
// subscription only when it joins and after an error.
type regexMember struct {
	*client
	names  map[[16]byte]string
	epoch  int32
	isSent bool
}

// awaitAssignment returns the topics of the next assignment that is not empty.
func (m *regexMember) awaitAssignment() string {
	m.t.Helper()
	var topics []string
	testwait.Condition(m.t, "the member has an assignment", func() bool {
		m.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		q := version(kmsg.NewPtrConsumerGroupHeartbeatRequest(), 1)
		q.Group, q.MemberID, q.MemberEpoch = "g", testMember, m.epoch
		if !m.isSent {
			q.SubscribedTopicRegex, q.RebalanceTimeoutMillis = kmsg.StringPtr(`app\..*`), 30000
			q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		r := m.ask(q).(*kmsg.ConsumerGroupHeartbeatResponse)
		if m.isSent = r.ErrorCode == 0; m.isSent {
			m.epoch = r.MemberEpoch
		}
		if r.Assignment != nil {
			for _, topic := range r.Assignment.Topics {
				topics = append(topics, m.names[topic.TopicID])
			}
		}
		return len(topics) > 0
	})
	slices.Sort(topics)
	return strings.Join(topics, " ")
}

// Where the broker chooses topics and lists their ids, the client gets none that is denied.
func TestTopicsThatBrokersResolve(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, v Cluster) {
		b := brokertest.Start(t)
		direct := connectTo(t, b.Addr())
		admin := kadm.NewClient(direct)
		p, _ := start(t, v, b.Addr())
		deny(t, p, "app.secret")
		m := &regexMember{client: dial(t, p.Addr()), names: createTopicIDs(t, direct, "app.open", "app.secret")}
		if got := m.awaitAssignment(); got != "app.open" {
			t.Errorf("the member gets %s", got)
		}
		groups, err := admin.DescribeConsumerGroups(t.Context(), "g")
		if err != nil || groups["g"].Members[0].ClientID != "test" {
			t.Errorf("the group is %+v, error %v", groups, err)
		}
		deny(t, p, "app.open", "Metadata")
		if got := m.awaitAssignment(); got != "app.secret" {
			t.Errorf("after a reload, the member gets %s", got)
		}
		reloadWith(t, p, func(v *Cluster) { v.Filters = nil })
		if got := m.awaitAssignment(); got != "app.open app.secret" {
			t.Errorf("without rules, the member gets %s", got)
		}

		var offsets kadm.Offsets
		offsets.AddOffset("app.open", 0, 0, -1)
		offsets.AddOffset("app.secret", 0, 0, -1)
		if err := admin.CommitAllOffsets(t.Context(), "h", offsets); err != nil {
			t.Fatal(err)
		}
		deny(t, p, "app.secret")
		q := &kmsg.OffsetFetchRequest{Version: 10, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "h", MemberEpoch: -1}}}
		if got := m.ask(q).(*kmsg.OffsetFetchResponse).Groups[0].Topics; len(got) != 1 || m.names[got[0].TopicID] != "app.open" {
			t.Errorf("all offsets: %+v", got)
		}
	})
}

// A topic of the home that a route hides is not assigned.
func TestRegexWithHiddenTopic(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	reloadWith(t, r.proxy, func(v *Cluster) {
		v.Routes = []Route{{Topics: []string{"app.moved"}, Upstream: v.Routes[0].Upstream}}
	})
	names := createTopicIDs(t, connectTo(t, r.home.Addr()), "app.open", "app.moved")
	if got := (&regexMember{client: dial(t, r.proxy.Addr()), names: names}).awaitAssignment(); got != "app.open" {
		t.Errorf("the member gets %s", got)
	}
}

// Connections do not keep names, or rules, that the new configuration does not have.
func TestReloadEndsOutdatedConnections(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	for name, change := range map[string]func(*Cluster){
		"naming": func(v *Cluster) { v.Naming = "other" }, "name": func(v *Cluster) { v.Name = "other" },
	} {
		p, _ := start(t, Cluster{Listen: testport.FreeAddress(t), Single: true}, f.addr())
		c := dial(t, p.Addr())
		c.ask(ids(1))
		reloadWith(t, p, change)
		if _, err := c.try(ids(1)); err == nil {
			t.Errorf("the connection outlives a change of the cluster's %s", name)
		}
	}
}

// A cluster that returns to the configuration has no connections with its earlier filters.
func TestRemovedClusterReturns(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	p, _ := start(t, Cluster{Name: "one"}, f.run(t).addr())
	one := *p.clusters[0].config()
	c := dial(t, p.Addr())
	c.ask(ids(1))
	reloadWith(t, p, func(v *Cluster) { v.Name = "two" })
	c.ask(ids(1))
	if err := p.Reload([]Cluster{one}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.try(ids(1)); err == nil {
		t.Error("the connection is still served")
	}
}

// heir is a filter that remembers its predecessors.
type heir struct{ of []filter.Filter }

func (h *heir) Hooks() []filter.Hook           { return nil }
func (h *heir) SucceedAll(old []filter.Filter) { h.of = old }

// Data keys of the encrypt filter survive in this way.
func TestRenamedClusterKeepsStateOfFilters(t *testing.T) {
	f := newFake(t)
	f.run(t)
	first, second := &heir{}, &heir{}
	p, _ := start(t, Cluster{Listen: testport.FreeAddress(t), Single: true, Filters: []filter.Filter{first}}, f.addr())
	reloadWith(t, p, func(v *Cluster) { v.Name, v.Filters = "other", []filter.Filter{second} })
	if !slices.Contains(second.of, filter.Filter(first)) {
		t.Errorf("the new filter succeeds %v, want the old one", second.of)
	}
}

// shareConsumer is a member of the share group s with one topic.
type shareConsumer struct {
	*client
	topic    [16]byte
	epoch    int32
	acquired []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
}

// fetch returns the number of acquired records. With acks, it accepts the earlier ones.
func (c *shareConsumer) fetch(acks bool) (records int64, code protocol.Code) {
	c.t.Helper()
	q := version(kmsg.NewPtrShareFetchRequest(), 1)
	q.GroupID, q.MemberID, q.ShareSessionEpoch = kmsg.StringPtr("s"), kmsg.StringPtr(testMember), c.epoch
	q.MaxBytes, q.MaxRecords, q.BatchSize = 1<<20, 100, 100
	if c.epoch == 0 || acks {
		q.Topics = []kmsg.ShareFetchRequestTopic{{
			TopicID: c.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: c.acquired}},
		}}
		c.acquired = nil
	}
	r := c.ask(q).(*kmsg.ShareFetchResponse)
	c.epoch++
	code = protocol.Code(r.ErrorCode)
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			code = cmp.Or(code, protocol.Code(p.ErrorCode), protocol.Code(p.AcknowledgeErrorCode))
			for _, a := range p.AcquiredRecords {
				records += a.LastOffset - a.FirstOffset + 1
				c.acquired = append(c.acquired, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1},
				})
			}
		}
	}
	return records, code
}

// A share session outlives a reload that allows its topics. When its connection has to end, it gets
// no more records, and the connection ends after the last acknowledgement.
func TestShareSessions(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, v Cluster) {
		b := brokertest.Start(t)
		direct := connectTo(t, b.Addr(), kgo.ProducerLinger(0), kgo.DefaultProduceTopic("jobs"))
		v.MaxLifetime = time.Hour
		p, _ := start(t, v, b.Addr())
		c := &shareConsumer{client: dial(t, p.Addr())}
		for id := range createTopicIDs(t, direct, "jobs") {
			c.topic = id
		}
		produce := func() {
			if err := direct.ProduceSync(t.Context(), kgo.StringRecord("job")).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		acquire := func() {
			join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "s", MemberID: testMember, SubscribedTopicNames: []string{"jobs"}}
			testwait.Condition(t, "the member has records", func() bool {
				_, err := join.RequestWith(t.Context(), direct)
				produce()
				n, _ := c.fetch(false)
				return err == nil && n > 0
			})
		}
		expect := func(when string, acks bool, records int64, want protocol.Code) {
			t.Helper()
			produce()
			if n, code := c.fetch(acks); n != records || code != want {
				t.Fatalf("%s: %d records and %v, want %d and %v", when, n, code, records, want)
			}
		}
		acquire()
		deny(t, p, "other")
		expect("another topic is denied", true, 1, protocol.None)
		reloadWith(t, p, func(v *Cluster) {
			v.Filters = []filter.Filter{hooks{{Key: int16(kmsg.ShareFetch), Before: func(*filter.Exchange) error {
				return p.Reload([]Cluster{configOf(p)})
			}}}}
		})
		expect("a reload during the request", true, 0, protocol.None)
		deny(t, p, "other")
		expect("with the withheld record", false, 1, protocol.None)
		expect("after the withheld record", true, 2, protocol.None)
		deny(t, p, "jobs")
		expect("its topic is denied", false, 0, protocol.ShareSessionNotFound)
		c.epoch, c.acquired = 0, nil
		expect("in a new session", false, 0, protocol.TopicAuthorizationFailed)
		deny(t, p, "other")
		expect("its topic is allowed again", false, 0, protocol.ShareSessionNotFound)
		c.epoch = 0
		acquire()

		awaitSilence(t, p, 1)
		p.endOldConnections(time.Now().Add(time.Hour))
		expect("before the acknowledgements", false, 0, protocol.None)
		awaitSilence(t, p, 1)
		p.finishSome(1)
		expect("with the acknowledgements", true, 0, protocol.None)
		if err := c.closed(); err != nil {
			t.Error(err)
		}
	})
}

func TestAcknowledgedRanges(t *testing.T) {
	s := shareSession{acquired: []acquiredRange{{first: 0, last: 9}, {partition: 1, first: 0, last: 9}}}
	s.acknowledge(acquiredRange{first: 2, last: 3}, []int8{1})
	s.acknowledge(acquiredRange{first: 7, last: 9}, []int8{1, renewAck, 2})
	s.acknowledge(acquiredRange{first: 0, last: 1}, []int8{renewAck})
	s.acknowledge(acquiredRange{partition: 1, first: 0, last: 20}, []int8{3})
	got := ""
	for _, a := range s.acquired {
		got += fmt.Sprintf("%d:%d-%d ", a.partition, a.first, a.last)
	}
	if got != "0:0-1 0:4-6 0:8-8 " {
		t.Errorf("still acquired: %s", got)
	}
}

// A connection ends after its SASL exchange, unless that takes longer than the drain time.
func TestSASLExchangeIsCompleted(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.answer = echo
	f.run(t)
	for name, v := range map[string]Cluster{"at the proxy": {SASL: users(t, 0, "PLAIN")}, "at the broker": {}} {
		v.MaxLifetime, v.DrainTime = time.Hour, time.Minute
		p, _ := start(t, v, f.addr())
		quick, stuck := dial(t, p.Addr()), dial(t, p.Addr())
		for _, c := range []*client{quick, stuck} {
			c.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		}
		awaitSilence(t, p, 2)
		end := time.Now().Add(time.Hour)
		p.endOldConnections(end)
		p.finishSome(1)
		r, err := quick.try(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00bob\x00secret")})
		if err != nil || r.(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
			t.Fatalf("%s: %+v, error %v", name, r, err)
		}
		p.endOldConnections(end)
		if err := quick.closed(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		p.endOldConnections(end.Add(time.Minute))
		if err := stuck.closed(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A health check that keeps its connection to a replaced proxy succeeds, and then connects again.
func TestReadyAfterHandOver(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	p, _ := start(t, Cluster{}, f.run(t).addr())
	p.HandOver()
	p.StopAccepting()
	p.Drain(0, time.Minute)
	w := httptest.NewRecorder()
	p.Status().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	if w.Code != http.StatusOK || w.Header().Get("Connection") != "close" {
		t.Errorf("status %d, header %v", w.Code, w.Header())
	}
}

func TestListingBrokersNeedsAuthentication(t *testing.T) {
	t.Parallel()
	v := Cluster{Upstream: []string{withLogins(t).Addr()}, Listen: "127.0.0.1:19092"}
	all, err := ListClientAddresses(t.Context(), Config{Clusters: []Cluster{v}}, "127.0.0.1")
	if err != nil || !strings.Contains(fmt.Sprint(all[0].Unknown), "requires SASL authentication") {
		t.Errorf("%+v, error %v", all, err)
	}
}
