package brokertest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// fastShares makes share groups react to new partitions quickly.
func fastShares(more ...Option) []Option {
	return slices.Concat(longSessions, more, []Option{
		Set("group.share.min.heartbeat.interval.ms", "50"), Set("group.share.heartbeat.interval.ms", "50"),
		Set("group.share.assignment.interval.ms", "0"), Set("share.coordinator.state.topic.num.partitions", "3"),
		Set("offsets.topic.num.partitions", "3"),
	})
}

// shareSuite is a suite of tests with one member of the share group s, which stays connected. The
// fixtures have the topic given, and the member also subscribes to the topic own.
type shareSuite struct {
	*Controller
	t       *testing.T
	cluster *broker.Cluster
	member  *kgo.Client
	round   int
}

func startShareSuite(t *testing.T, nodes int) *shareSuite {
	c := StartCluster(t, nodes, fastShares(Fixtures(folder(t, "topics.jsonl", `{"topic":"given","partitions":1}`)))...)
	s := &shareSuite{Controller: Control(t, c), t: t, cluster: c}
	s.member = client(t, c.Broker(1), kgo.ShareGroup("s"), kgo.ConsumeTopics("given", "own"),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.MetadataMaxAge(100*time.Millisecond))
	s.WaitPositionsIn("s", "given")
	return s
}

func (s *shareSuite) reset() { Reset(s.t, s.cluster.Broker(1)) }

// wantDelivery writes a record to each partition of a topic, and waits until the member has accepted them.
func (s *shareSuite) wantDelivery(topic string, partitions int32) {
	s.t.Helper()
	s.round++
	var want []string
	for p := range partitions {
		s.Produce(topic, NewRecord{Partition: &p, Value: fmt.Append(nil, s.round)})
		want = append(want, fmt.Sprintf("%s/%d@0 =%d", topic, p, s.round))
	}
	if g, err := s.API.Describe(testwait.Context(s.t), "s"); err == nil {
		for _, p := range g.Partitions {
			if p.Topic == topic && p.CaughtUp {
				s.t.Fatalf("caught up before the delivery: %v", g)
			}
		}
	}
	var got []string
	for ctx := testwait.Context(s.t); len(got) < len(want); {
		fetches := s.member.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("got %q and the errors %v, want %q", got, fetches.Errors(), want)
		}
		for r := range fetches.RecordsAll() {
			got = append(got, fmt.Sprintf("%s/%d@%d =%s", r.Topic, r.Partition, r.Offset, r.Value))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Fatalf("got %q, want %q", got, want)
	}
	s.member.MarkAcks(kgo.AckAccept)
	if err := s.member.FlushAcks(testwait.Context(s.t)); err != nil {
		s.t.Fatal(err)
	}
	s.WaitCaughtUpIn("s", topic)
}

// administer sends a request, of which code returns the error.
func administer[R kmsg.Response](t *testing.T, b *broker.Broker, q kmsg.Request, code func(R) int16) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	resp, err := client(t, b).Request(ctx, q)
	if err != nil || code(resp.(R)) != 0 {
		t.Fatalf("got %+v, %v", resp, err)
	}
}

func (s *shareSuite) delete(topic string) {
	q := &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}
	administer(s.t, s.cluster.Broker(1), q, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
}

func (s *shareSuite) grow(topic string, partitions int32) {
	q := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: partitions}}}
	administer(s.t, s.cluster.Broker(1), q, func(r *kmsg.CreatePartitionsResponse) int16 { return r.Topics[0].ErrorCode })
}

// The group has the default share.auto.offset.reset=latest, and each test writes without waiting for it.
func TestSurvivingShareGroupSkipsNothing(t *testing.T) {
	t.Parallel()
	create := func(s *shareSuite) {
		s.CreateTopic(Topic{Name: "own", Partitions: 2})
		s.wantDelivery("own", 2)
	}
	for name, test := range map[string]func(*shareSuite){
		"creates a topic":     create,
		"follows more resets": func(s *shareSuite) { s.reset(); s.reset(); create(s) },
		"deletes its topic":   func(s *shareSuite) { create(s); s.delete("own") },
		"deletes a fixture":   func(s *shareSuite) { s.wantDelivery("given", 1); s.delete("given") },
		"adds partitions":     func(s *shareSuite) { s.grow("given", 3); s.wantDelivery("given", 3) },
		"restarts first":      func(s *shareSuite) { s.Stop(AllBrokers); s.Start(AllBrokers); create(s) },
	} {
		for _, nodes := range []int{1, 3} {
			if nodes > 1 && testing.Short() {
				continue
			}
			t.Run(fmt.Sprintf("%s, %d nodes", name, nodes), func(t *testing.T) {
				t.Parallel()
				s := startShareSuite(t, nodes)
				for range 2 {
					s.reset()
					test(s)
				}
			})
		}
	}
}

func TestNewShareGroupAfterResetStartsAtTheEnd(t *testing.T) {
	t.Parallel()
	b := Start(t, fastShares(Fixtures(folder(t, "records/a.jsonl", `{"value":"given"}`)))...)
	Reset(t, b)
	client(t, b, kgo.ShareGroup("s"), kgo.ConsumeTopics("a"))
	if g := Control(t, b).WaitPositions("s"); *g.Partitions[0].Committed != 1 {
		t.Errorf("got %v, want the start offset 1", g)
	}
}

// A reset ends acquisition locks, and an acknowledgement of the old log accepts no record of the new one.
func TestShareAcknowledgementFromBeforeReset(t *testing.T) {
	t.Parallel()
	b := Start(t, fastShares(Fixtures(folder(t, "topics.jsonl", `{"topic":"a","partitions":2}`)),
		Set("group.share.max.record.lock.duration.ms", "600000"), Set("group.share.record.lock.duration.ms", "600000"))...)
	c := Control(t, b)
	s := &shareSession{plainConn: dialPlain(t, b)}
	s.topic = s.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].TopicID
	heartbeat := joinAs(s.plainConn, "share", "s", "m")
	Reset(t, b)
	testwait.Condition(t, "the member has its partitions", func() bool {
		if code := heartbeat(s.plainConn); code != protocol.None {
			t.Fatalf("heartbeat: %v", code)
		}
		g, err := c.API.Describe(t.Context(), "s")
		return err == nil && g.Partitions[0].MemberID != ""
	})
	acquire := func() {
		t.Helper()
		testwait.Condition(t, "the member acquires offset 0", func() bool {
			return slices.Contains(s.events(s.call(s.request(0))), "0: offset 0")
		})
	}
	c.Produce("a", NewRecord{Partition: new(int32(0))})
	acquire()
	for _, fetchesFirst := range []bool{false, true} {
		Reset(t, b)
		if fetchesFirst {
			s.call(s.request(0))
		}
		c.Produce("a", NewRecord{Partition: new(int32(0))})
		if got := s.accept(0, 0); got[1] == "0" {
			t.Error("the old acknowledgement succeeds")
		}
		if g, err := c.API.Describe(t.Context(), "s"); err != nil || g.Partitions[0].CaughtUp {
			t.Errorf("got %v, %v; want a group that is behind", g, err)
		}
		acquire()
	}
}

// The first start and each reset load the group configs, so that a new group reads the fixtures' records.
func TestGroupConfigsInFixtures(t *testing.T) {
	t.Parallel()
	b := Start(t, fastShares(Fixtures(folder(t, "records/a.jsonl", `{"value":"given"}`, "groups.jsonl", `
{"group":"first","config":{"share.auto.offset.reset":"earliest"}}
{"group":"second","config":{"share.auto.offset.reset":"earliest"}}`)))...)
	wantRecord := func(group string) {
		t.Helper()
		if got := read(t, client(t, b, kgo.ShareGroup(group), kgo.ConsumeTopics("a")), 1); got[0] != "a/0@0 =given" {
			t.Errorf("group %s: got %q", group, got)
		}
	}
	wantRecord("first")
	administer(t, b, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "second",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("latest")}},
	}}}, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	Reset(t, b)
	wantRecord("second")
}

// A topic returns with its old id, so librdkafka adds and forgets the same partition in one request.
func TestShareFetchAddsAndForgetsAPartition(t *testing.T) {
	t.Parallel()
	b := Start(t, fastShares(Fixtures(folder(t, "topics.jsonl", `{"topic":"a","partitions":2}`)))...)
	s := &shareSession{plainConn: dialPlain(t, b)}
	s.topic = s.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].TopicID
	joinAs(s.plainConn, "share", "s", "m")
	// remains reports whether the session has partition 0 after such a request. A fault shows it in the next response.
	remains := func(accept ...int32) bool {
		s.epoch = 0
		s.call(s.request(0))
		q := s.request(0, accept...)
		q.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: s.topic, Partitions: []int32{0}}}
		s.call(q)
		Control(t, b).Inject(Fault{Keys: []string{"ShareFetch"}, Error: "NOT_LEADER_OR_FOLLOWER"})
		q = s.request(0)
		q.Topics = nil
		return slices.Contains(s.events(s.call(q)), "0: errors 6, 0")
	}
	before := remains()
	Reset(t, b)
	if after, acknowledged := remains(), remains(0); before || !after || acknowledged {
		t.Errorf("the partition remains: before a reset %t, after it %t, with an acknowledgement %t", before, after, acknowledged)
	}
}
