package proxy

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/proxy/filter"
)

// trio starts three brokers. Partition p of topic t is led by broker p%3+1. The last digit of a
// group or transactional id names its coordinator.
func trio(t *testing.T) []*fake {
	all := []*fake{newFake(t), newFake(t), newFake(t)}
	for i, f := range all {
		id := int32(i + 1)
		f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
			switch q := req.(type) {
			case *kmsg.MetadataRequest:
				r := metadataOf(all...)
				r.Version = h.Version
				r.ControllerID = 2
				topic := kmsg.NewMetadataResponseTopic()
				topic.Topic, topic.TopicID = kmsg.StringPtr("t"), [16]byte{7}
				for p := range int32(9) {
					part := kmsg.NewMetadataResponseTopicPartition()
					part.Partition, part.Leader = p, p%3+1
					topic.Partitions = append(topic.Partitions, part)
				}
				r.Topics = append(r.Topics, topic)
				return r
			case *kmsg.FindCoordinatorRequest:
				r := q.ResponseKind().(*kmsg.FindCoordinatorResponse)
				if r.NodeID = 1; strings.ContainsAny(q.CoordinatorKey, "23") {
					r.NodeID = int32(q.CoordinatorKey[len(q.CoordinatorKey)-1]) % 3 // '1' is 49
				}
				if r.NodeID == 0 {
					r.NodeID = 3
				}
				r.Host, r.Port = all[r.NodeID-1].hostPort()
				return r
			case *kmsg.ListGroupsRequest:
				r := q.ResponseKind().(*kmsg.ListGroupsResponse)
				r.Groups = []kmsg.ListGroupsResponseGroup{{Group: fmt.Sprint("g", id)}}
				return r
			case *kmsg.CreateTopicsRequest:
				r := q.ResponseKind().(*kmsg.CreateTopicsResponse)
				r.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: fmt.Sprint("by ", id)}}
				return r
			case *kmsg.FetchRequest:
				if q.SessionEpoch > 0 && q.SessionID != 100+id {
					return filter.Refusal(req, protocol.InvalidFetchSessionEpoch, "")
				}
				r := filter.Refusal(req, 0, "").(*kmsg.FetchResponse)
				if r.ErrorCode, r.SessionID = 0, 0; q.SessionEpoch >= 0 {
					r.SessionID = 100 + id
				}
				for i := range r.Topics {
					for j := range r.Topics[i].Partitions {
						p := &r.Topics[i].Partitions[j]
						p.RecordBatches = bytes.Repeat([]byte{byte(id)}, int(p.Partition)*10_000)
					}
				}
				return r
			case *kmsg.ApiVersionsRequest:
				r := q.ResponseKind().(*kmsg.ApiVersionsResponse)
				if q.NodeID != -1 || q.ClusterID != nil {
					r.ErrorCode = int16(protocol.RebootstrapRequired)
				}
				return r
			case *kmsg.ProduceRequest:
				if q.Acks == 0 {
					return nil
				}
			}
			return coded(req, protocol.Code(id)) // which broker has answered
		}
		f.run(t)
	}
	return all
}

func produceTo(acks int16, partitions ...int32) *kmsg.ProduceRequest {
	r := version(kmsg.NewPtrProduceRequest(), 11)
	r.Acks = acks
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = "t"
	for _, n := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = n, []byte{1, 2, 3}
		topic.Partitions = append(topic.Partitions, p)
	}
	r.Topics = append(r.Topics, topic)
	return r
}

// who returns the partitions of a Produce response and the broker that answered for each, as
// "partition:broker".
func who(r kmsg.Response) string {
	var all []string
	for _, t := range r.(*kmsg.ProduceResponse).Topics {
		for _, p := range t.Partitions {
			all = append(all, fmt.Sprintf("%d:%d", p.Partition, p.ErrorCode))
		}
	}
	return fmt.Sprint(len(r.(*kmsg.ProduceResponse).Topics), " ", strings.Join(all, " "))
}

// Each part of a request goes to the broker responsible for it, and the client gets a single
// response.
func TestSingleSplits(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	if got := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse); len(got.Brokers) != 3 ||
		fmt.Sprintf("%s:%d", got.Brokers[2].Host, got.Brokers[2].Port) != p.Addr() {
		t.Errorf("%+v", got.Brokers)
	}
	if got := who(c.ask(produceTo(1, 4))); got != "1 4:2" {
		t.Error(got)
	}
	if got := who(c.ask(produceTo(1, 5, 0, 3, 1, 2))); got != "1 0:1 3:1 1:2 5:3 2:3" {
		t.Error(got)
	}
	// The partition does not exist, which any broker can report.
	if got := who(c.ask(produceTo(1, 77))); got != "1 77:1" {
		t.Error(got)
	}
	if _, err := c.Write(requestFrame(produceTo(0, 1, 2, 3), 99, "")); err != nil {
		t.Fatal(err)
	}
	fetch := version(kmsg.NewPtrFetchRequest(), 15) // by topic id
	fetch.SessionEpoch = 0
	ft := kmsg.NewFetchRequestTopic()
	ft.TopicID = [16]byte{7}
	for n := range int32(6) {
		fp := kmsg.NewFetchRequestTopicPartition()
		fp.Partition = n
		ft.Partitions = append(ft.Partitions, fp)
	}
	fetch.Topics = append(fetch.Topics, ft)
	f := c.ask(fetch).(*kmsg.FetchResponse)
	if f.ErrorCode != 0 || f.SessionID != 0 || len(f.Topics) != 1 || len(f.Topics[0].Partitions) != 6 {
		t.Fatalf("%d %d %d", f.ErrorCode, f.SessionID, len(f.Topics))
	}
	for _, fp := range f.Topics[0].Partitions {
		if len(fp.RecordBatches) != int(fp.Partition)*10_000 || fp.Partition > 0 && fp.RecordBatches[9] != byte(fp.Partition%3+1) {
			t.Errorf("partition %d: %d bytes", fp.Partition, len(fp.RecordBatches))
		}
	}
	fetch.SessionID, fetch.SessionEpoch = 5, 1
	if f := c.ask(fetch).(*kmsg.FetchResponse); f.ErrorCode != int16(protocol.FetchSessionIDNotFound) {
		t.Errorf("%+v", f)
	}
	if g := c.ask(version(kmsg.NewPtrListGroupsRequest(), 4)).(*kmsg.ListGroupsResponse); len(g.Groups) != 3 {
		t.Errorf("%+v", g)
	}
	if r := c.ask(version(kmsg.NewPtrCreateTopicsRequest(), 5)).(*kmsg.CreateTopicsResponse); r.Topics[0].Topic != "by 2" {
		t.Errorf("%+v", r)
	}
	d := version(kmsg.NewPtrDescribeGroupsRequest(), 5)
	d.Groups = []string{"x3", "x1", "y3"}
	if r := c.ask(d).(*kmsg.DescribeGroupsResponse); len(r.Groups) != 3 || r.Groups[0].Group != "x1" || r.Groups[0].ErrorCode != 1 || r.Groups[2].Group != "y3" || r.Groups[2].ErrorCode != 3 {
		t.Errorf("%+v", r)
	}
	e := version(kmsg.NewPtrEndTxnRequest(), 3)
	e.TransactionalID = "tx2"
	if r := c.ask(e).(*kmsg.EndTxnResponse); r.ErrorCode != 2 {
		t.Errorf("%+v", r)
	}
	s := version(kmsg.NewPtrSASLHandshakeRequest(), 1)
	if r := c.ask(s).(*kmsg.SASLHandshakeResponse); r.ErrorCode != int16(protocol.UnsupportedSaslMechanism) {
		t.Errorf("%+v", r)
	}
}

// A client that fetches from one broker gets a session of that broker. The session ends when a
// leader changes, or when the client adds a partition of another broker.
func TestSingleSessions(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	m := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
	fetch := func(session, epoch int32, partitions ...int32) string {
		t.Helper()
		q := version(kmsg.NewPtrFetchRequest(), 15)
		q.SessionID, q.SessionEpoch = session, epoch
		ft := kmsg.FetchRequestTopic{TopicID: [16]byte{7}}
		for _, n := range partitions {
			ft.Partitions = append(ft.Partitions, kmsg.FetchRequestTopicPartition{Partition: n})
		}
		if len(partitions) > 0 {
			q.Topics = append(q.Topics, ft)
		}
		r := c.ask(q).(*kmsg.FetchResponse)
		return fmt.Sprint(protocol.Code(r.ErrorCode), " ", r.SessionID)
	}
	for i, step := range []struct {
		session, epoch int32
		partitions     []int32
		want           string
	}{
		{0, 0, []int32{1, 4}, "NONE 102"}, {102, 1, nil, "NONE 102"}, {102, 2, []int32{7}, "NONE 102"}, {102, 3, []int32{2}, "FETCH_SESSION_ID_NOT_FOUND 0"},
		{0, 0, []int32{1, 2}, "NONE 0"}, {103, 1, nil, "FETCH_SESSION_ID_NOT_FOUND 0"}, {0, -1, []int32{2}, "NONE 0"}, {0, 0, []int32{2}, "NONE 103"},
		// The final epoch, which a client may send repeatedly.
		{103, -1, []int32{2}, "NONE 0"}, {77, -1, []int32{1, 2}, "NONE 0"},
	} {
		if got := fetch(step.session, step.epoch, step.partitions...); got != step.want {
			t.Errorf("step %d: %s, want %s", i, got, step.want)
		}
	}
	// A large response is streamed, and the responses after it keep their order.
	q := version(kmsg.NewPtrFetchRequest(), 15)
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{7}, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 8}}}}
	for i := range int32(5) {
		if _, err := c.Write(append(requestFrame(q, 1000+i, ""), requestFrame(version(kmsg.NewPtrListGroupsRequest(), 4), 2000+i, "")...)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range int32(5) {
		r, err := c.answer(q, 1000+i)
		if err != nil {
			t.Fatal(err)
		}
		if b := r.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches; len(b) != 80_000 || b[79_999] != 3 {
			t.Errorf("%d bytes", len(b))
		}
		if _, err := c.answer(version(kmsg.NewPtrListGroupsRequest(), 4), 2000+i); err != nil {
			t.Fatal(err)
		}
	}
	m.Topics[0].Partitions[8].Leader = 1
	p.clusters[0].metadata.learnMetadata(m)
	if got := fetch(103, 1); got != "FETCH_SESSION_ID_NOT_FOUND 0" {
		t.Errorf("after a leader change: %s", got)
	}
}

// All requests of a share session go to the broker that began it, also those that name no
// partition.
func TestSingleShareSessions(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	for i, step := range []struct {
		member     string
		epoch      int32
		partitions []int32
		want       int16 // the broker
	}{
		{"a", 0, []int32{2, 5}, 3}, {"a", 1, nil, 3}, {"b", 0, []int32{1}, 2}, {"a", 2, nil, 3}, {"b", 1, nil, 2},
		// That broker must report that it does not lead the partition.
		{"b", 2, []int32{2}, 2},
		{"a", -1, nil, 3},
		// A session cannot be split.
		{"a", 0, []int32{1, 2}, 3}, {"a", 1, nil, 3}, {"a", 0, []int32{1}, 2}, {"a", 1, nil, 2},
	} {
		q := version(kmsg.NewPtrShareFetchRequest(), 1)
		q.GroupID, q.MemberID, q.ShareSessionEpoch = kmsg.StringPtr("g"), &step.member, step.epoch
		for _, n := range step.partitions {
			q.Topics = append(q.Topics, kmsg.ShareFetchRequestTopic{TopicID: [16]byte{7}, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: n}}})
		}
		if got := c.ask(q).(*kmsg.ShareFetchResponse).ErrorCode; got != step.want {
			t.Errorf("step %d: broker %d got ShareFetch, want %d", i, got, step.want)
		}
		if step.epoch == 0 {
			continue
		}
		a := version(kmsg.NewPtrShareAcknowledgeRequest(), 1)
		a.GroupID, a.MemberID, a.ShareSessionEpoch = q.GroupID, q.MemberID, step.epoch
		if got := c.ask(a).(*kmsg.ShareAcknowledgeResponse).ErrorCode; got != step.want {
			t.Errorf("step %d: broker %d got ShareAcknowledge, want %d", i, got, step.want)
		}
	}
}

// If a client names a broker in ApiVersions (KIP-1242), that broker gets the requests that only the
// broker itself can answer, and those that any broker can answer.
func TestSingleNode(t *testing.T) {
	all := trio(t)
	p, log := start(t, Cluster{Single: true}, all[0].addr())
	dial(t, p.Addr()).ask(version(kmsg.NewPtrMetadataRequest(), 12))
	c := dial(t, p.Addr())
	v := version(kmsg.NewPtrApiVersionsRequest(), 5)
	v.ClientSoftwareName, v.ClientSoftwareVersion, v.ClusterID, v.NodeID = "a", "1", kmsg.StringPtr("c"), 3
	if r := c.ask(v).(*kmsg.ApiVersionsResponse); r.ErrorCode != 0 {
		t.Errorf("%+v", r)
	}
	if seen := all[2].requests(); len(seen) != 1 || seen[0].Key != int16(kmsg.ApiVersions) {
		t.Errorf("the named broker got the requests %+v, want ApiVersions", seen)
	}
	if g := c.ask(version(kmsg.NewPtrListGroupsRequest(), 4)).(*kmsg.ListGroupsResponse); len(g.Groups) != 1 || g.Groups[0].Group != "g3" {
		t.Errorf("%+v", g)
	}
	before := len(all[2].requests())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	c.ask(version(kmsg.NewPtrFindCoordinatorRequest(), 3))
	if n := len(all[2].requests()) - before; n != 2 {
		t.Errorf("%d of 2 requests that any broker can answer went to the named broker", n)
	}
	for _, want := range []int{0, 1, 1} { // only lists for an unnamed broker can repeat
		if got := strings.Count(log.String(), "once for each broker"); got != want {
			t.Errorf("%d warnings, want %d", got, want)
		}
		dial(t, p.Addr()).ask(version(kmsg.NewPtrListGroupsRequest(), 4))
	}
}

// Responses keep the order of the requests, whichever broker answers first.
func TestSingleOrder(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[1].addr())
	c := dial(t, p.Addr())
	seed := testseed.Get(t)
	g := rand.New(rand.NewPCG(seed, 7))
	var sent []*kmsg.ProduceRequest
	var want []string
	for range 500 {
		a, b := int32(g.IntN(9)), int32(g.IntN(9))
		sent = append(sent, produceTo(1, a, b))
		parts := map[int32]string{}
		for _, n := range []int32{a, b} {
			parts[n%3] += fmt.Sprintf(" %d:%d", n, n%3+1)
		}
		want = append(want, "1"+parts[0]+parts[1]+parts[2])
	}
	go func() {
		for i, r := range sent {
			if _, err := c.Write(requestFrame(r, int32(i), "")); err != nil {
				return
			}
		}
	}()
	for i, r := range sent {
		resp, err := c.answer(r, int32(i))
		if err != nil {
			t.Fatal(i, err)
		}
		if got := who(resp); got != want[i] {
			t.Fatalf("%d: %s, want %s", i, got, want[i])
		}
	}
}

// If a broker is down, fails during a request or sends garbage, only the requests for its
// partitions fail, with an error that makes the client look for the new leader. Other requests are
// answered.
func TestSingleBrokerGone(t *testing.T) {
	for name, serve := range map[string]func(net.Conn){
		"closes":  func(nc net.Conn) { readFrame(nc) },
		"lies":    func(nc net.Conn) { readFrame(nc); nc.Write([]byte{0xff, 0xff, 0, 0}) },
		"cuts":    func(nc net.Conn) { readFrame(nc); nc.Write([]byte{0, 0, 0xff, 0, 0, 0, 0, 1}) },
		"is gone": nil,
	} {
		t.Run(name, func(t *testing.T) {
			all := trio(t)
			p, l := start(t, Cluster{Single: true}, all[0].addr())
			c := dial(t, p.Addr())
			c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
			if all[1].serve.Store(&serve); serve == nil {
				all[1].l.Close()
			}
			for range 20 {
				if got := who(c.ask(produceTo(1, 0, 1, 2))); got != fmt.Sprintf("1 0:1 1:%d 2:3", protocol.NetworkException) {
					t.Error(got)
				}
			}
			if n := strings.Count(l.String(), "level=WARN"); n == 0 || n > 5 {
				t.Errorf("%d warnings, want 1 to 5:\n%s", n, l)
			}
			c.Close()
			p.Close()
			for _, b := range []*memoryBudgets{&p.requestMemory, &p.responseMemory} {
				if n := b.usedBytes(); n != 0 {
					t.Errorf("%d bytes are still reserved", n)
				}
			}
		})
	}
}

// A broker that was suspended names old leaders when it resumes. The proxy ignores them by their
// epoch: an old leader would refuse records as out of order.
func TestSingleOldLeader(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	m := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
	for _, step := range []struct{ leader, epoch, want int32 }{{3, 5, 3}, {1, 4, 3}, {-1, 6, -1}, {3, 5, -1}, {2, 7, 2}} {
		m.Topics[0].Partitions[1].Leader, m.Topics[0].Partitions[1].LeaderEpoch = step.leader, step.epoch
		p.clusters[0].metadata.learnMetadata(m)
		if leader, _ := p.clusters[0].metadata.leaderOf(topicPartition{topic: "t", partition: 1}); leader != step.want {
			t.Errorf("%+v: broker %d", step, leader)
		}
	}
	// The topic was deleted and created again, so its epochs start over.
	m.Topics[0].TopicID = [16]byte{8}
	m.Topics[0].Partitions[1].Leader, m.Topics[0].Partitions[1].LeaderEpoch = 1, 0
	p.clusters[0].metadata.learnMetadata(m)
	if got := who(c.ask(produceTo(1, 1))); got != "1 1:1" {
		t.Error(got)
	}
}

// The proxy keeps leader epochs when a response does not contain them, because its version is too
// old or it has an error. Otherwise the proxy would accept the next outdated leader.
func TestSingleEpochsStay(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	m := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
	topic, where := &m.Topics[0], p.clusters[0].metadata
	for i, step := range []struct {
		id                  byte
		code                protocol.Code
		leader, epoch, want int32
	}{
		{7, 0, 3, 5, 3},
		// Without topic ids and epochs, then with an outdated leader.
		{0, 0, 1, -1, 1}, {7, 0, 2, 4, 1},
		{7, protocol.UnknownTopicOrPartition, -1, -1, 1}, {7, 0, 2, 4, 1},
		{7, 0, 3, 5, 3},
	} {
		topic.TopicID, topic.ErrorCode = [16]byte{step.id}, int16(step.code)
		topic.Partitions[1].Leader, topic.Partitions[1].LeaderEpoch = step.leader, step.epoch
		where.learnMetadata(m)
		if leader, _ := where.leaderOf(topicPartition{topic: "t", partition: 1}); leader != step.want {
			t.Errorf("step %d: broker %d, want %d", i, leader, step.want)
		}
	}
	// The proxy asks for the topic by name, and gets another leader without an epoch.
	c.ask(produceTo(1, 77))
	if leader, _ := where.leaderOf(topicPartition{topic: "t", partition: 1}); leader != 3 {
		t.Errorf("leader is broker %d after the proxy's own Metadata request, want 3", leader)
	}
	if where.partitions != len(topic.Partitions) {
		t.Errorf("%d partitions are counted, want %d", where.partitions, len(topic.Partitions))
	}
}

// If the named broker is lost, another broker answers the requests that any broker can answer. A
// Fetch from a lost broker returns errors that make the client look for the new leader, or start a
// new session.
func TestSingleAnotherAnswers(t *testing.T) {
	for name, serve := range map[string]func(net.Conn){"goes": func(nc net.Conn) { readFrame(nc) }, "is gone": nil} {
		t.Run(name, func(t *testing.T) {
			all := trio(t)
			p, _ := start(t, Cluster{Single: true}, all[0].addr(), all[2].addr())
			c := dial(t, p.Addr())
			v := version(kmsg.NewPtrApiVersionsRequest(), 5)
			v.ClientSoftwareName, v.ClientSoftwareVersion, v.NodeID = "a", "1", 2
			c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
			c.ask(v)
			fetch := version(kmsg.NewPtrFetchRequest(), 15)
			fetch.SessionEpoch = 0
			fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{7}, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 1}}}}
			session := c.ask(fetch).(*kmsg.FetchResponse).SessionID
			all[1].stop(serve)
			for range 5 {
				if r := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse); len(r.Brokers) != 3 {
					t.Errorf("%+v", r)
				}
				if r := c.ask(version(kmsg.NewPtrCreateTopicsRequest(), 5)).(*kmsg.CreateTopicsResponse); len(r.Topics) != 1 {
					t.Errorf("%+v", r)
				}
				f := c.ask(fetch).(*kmsg.FetchResponse)
				if f.ErrorCode != 0 || len(f.Topics) != 1 || f.Topics[0].Partitions[0].ErrorCode != int16(protocol.NotLeaderOrFollower) {
					t.Errorf("%+v", f)
				}
			}
			fetch.SessionID, fetch.SessionEpoch, fetch.Topics = session, 1, nil
			if f := c.ask(fetch).(*kmsg.FetchResponse); f.ErrorCode != int16(protocol.FetchSessionIDNotFound) {
				t.Errorf("%+v", f)
			}
			all[0].stop(serve)
			all[2].stop(serve)
			if r, err := c.try(version(kmsg.NewPtrMetadataRequest(), 12)); !errors.Is(err, syscall.ECONNRESET) {
				t.Error(r, err)
			}
			c = dial(t, p.Addr())
			if got := c.ask(produce(1, 10)).(*kmsg.ProduceResponse); got.Topics[0].Partitions[0].ErrorCode != int16(protocol.NetworkException) {
				t.Errorf("%+v", got)
			}
		})
	}
}

// A broker that has left the cluster gets no requests.
func TestSingleBrokerLeft(t *testing.T) {
	stays, leaves := newFake(t), newFake(t)
	var left atomic.Bool
	stays.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if h.Key != int16(kmsg.Metadata) {
			return filter.Refusal(req, 0, "")
		}
		r := metadataOf(stays, leaves)
		if r.Version = h.Version; left.Load() {
			r.Brokers = r.Brokers[:1]
		}
		return r
	}
	stays.run(t)
	p, _ := start(t, Cluster{Single: true}, stays.addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	leaves.l.Close()
	left.Store(true)
	c.ask(version(kmsg.NewPtrListGroupsRequest(), 4))
}

// TestSplits splits a request of each key that is split by partition, and merges the error
// responses to the parts. The result must contain each partition exactly once.
func TestSplits(t *testing.T) {
	for _, a := range protocol.APIs {
		if a.Listeners&protocol.OnBroker == 0 || a.Answers != protocol.PartitionLeader || a.Name == "WriteTxnMarkers" {
			continue
		}
		req := protocol.NewRequest(protocol.Header{Key: a.Key, Version: a.Max})
		topics := reflect.ValueOf(req).Elem().FieldByName("Topics")
		topics.Set(reflect.MakeSlice(topics.Type(), 2, 2))
		for i := range 2 {
			if f := topics.Index(i).FieldByName("Topic"); f.IsValid() {
				f.SetString(fmt.Sprint("t", i))
			}
			if f := topics.Index(i).FieldByName("TopicID"); f.IsValid() {
				f.Set(reflect.ValueOf([16]byte{byte(i + 1)}))
			}
			ps := topics.Index(i).FieldByName("Partitions")
			ps.Set(reflect.MakeSlice(ps.Type(), 4, 4))
			for j := range 4 {
				if p := ps.Index(j); p.Kind() == reflect.Struct {
					p.FieldByName("Partition").SetInt(int64(j))
				} else {
					p.SetInt(int64(j))
				}
			}
		}
		parts := splitByPartition(req, func(p topicPartition) int32 { return p.partition % 3 })
		if len(parts) != 3 {
			t.Errorf("%s: %d parts", a.Name, len(parts))
		}
		var answers []kmsg.Response
		for id := range int32(3) {
			answers = append(answers, filter.Refusal(parts[id], protocol.Code(id+1), ""))
		}
		seen := map[string]int{}
		got := reflect.ValueOf(mergeResponses(answers)).Elem().FieldByName("Topics")
		for i := range got.Len() {
			ps := got.Index(i).FieldByName("Partitions")
			for j := range ps.Len() {
				p := partitionIn(got.Index(i), ps.Index(j))
				n := p.partition
				seen[fmt.Sprint(p)]++
				if code := ps.Index(j).FieldByName("ErrorCode").Int(); code != int64(n%3+1) {
					t.Errorf("%s: partition %d has code %d", a.Name, n, code)
				}
			}
		}
		if got.Len() != 2 || len(seen) != 8 {
			t.Errorf("%s: %d topics, %v", a.Name, got.Len(), seen)
		}
	}
}

// The proxy sends all requests to leaders. So it does not tell them the rack of a client: they
// would name a nearer replica instead of sending records.
func TestSingleHidesRacks(t *testing.T) {
	all := trio(t)
	racks := make(chan string, 1)
	answer := all[1].answer
	all[1].answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if q, ok := req.(*kmsg.FetchRequest); ok {
			racks <- q.Rack
		}
		return answer(h, req)
	}
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	q := version(kmsg.NewPtrFetchRequest(), 12)
	q.Rack, q.SessionEpoch = "r3", -1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 1}}}}
	c.ask(q)
	if rack := <-racks; rack != "" {
		t.Errorf("the leader got the rack %q", rack)
	}
}
