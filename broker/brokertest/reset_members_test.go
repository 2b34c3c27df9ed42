package brokertest

import (
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// plainConn is one connection that sends nothing by itself, unlike a client.
type plainConn struct {
	t *testing.T
	net.Conn
}

func dialPlain(t *testing.T, b *broker.Broker) plainConn {
	t.Helper()
	c, err := net.Dial("tcp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		t.Fatal(err)
	}
	return plainConn{t, c}
}

func (c plainConn) send(q kmsg.Request) {
	c.t.Helper()
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
		c.t.Fatal(err)
	}
}

func (c plainConn) call(q kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.send(q)
	return c.receive(q)
}

// receive reads the response to a request.
func (c plainConn) receive(q kmsg.Request) kmsg.Response {
	c.t.Helper()
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		c.t.Fatal(err)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c, frame); err != nil {
		c.t.Fatal(err)
	}
	frame = frame[4:]
	if q.IsFlexible() && q.Key() != int16(kmsg.ApiVersions) {
		frame = frame[1:]
	}
	resp := q.ResponseKind()
	if err := resp.ReadFrom(frame); err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// hangUp returns when the broker has closed its end too.
func (c plainConn) hangUp() {
	c.t.Helper()
	if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		c.t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, c); err != nil {
		c.t.Fatal(err)
	}
}

// groups returns the ids of all groups, sorted.
func (c plainConn) groups() (ids []string) {
	for _, g := range c.call(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups {
		ids = append(ids, g.Group)
	}
	slices.Sort(ids)
	return ids
}

// longSessions keeps members from expiring while a test runs.
var longSessions = []Option{
	Set("group.consumer.max.session.timeout.ms", "600000"), Set("group.consumer.session.timeout.ms", "600000"),
	Set("group.share.max.session.timeout.ms", "600000"), Set("group.share.session.timeout.ms", "600000"),
	Set("group.streams.max.session.timeout.ms", "600000"), Set("group.streams.session.timeout.ms", "600000"),
}

// heartbeater sends a member's heartbeat on a connection.
type heartbeater func(plainConn) protocol.Code

// heartbeatOf returns the heartbeat of a subscriber of the topic a in a consumer, share or streams group.
func heartbeatOf(kind, group, member string, epoch int32) kmsg.Request {
	switch kind {
	case "consumer":
		q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		q.Version, q.Group, q.MemberID, q.MemberEpoch, q.InstanceID = 1, group, member, epoch, &member
		if epoch == 0 {
			q.RebalanceTimeoutMillis, q.SubscribedTopicNames = 600_000, []string{"a"}
			q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		return q
	case "share":
		return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member,
			MemberEpoch: epoch, SubscribedTopicNames: []string{"a"}}
	}
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = group, member, epoch
	if epoch == 0 {
		q.RebalanceTimeoutMillis, q.ProcessID = 600_000, &member
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{}
		q.Topology.Subtopologies = slices.Grow(q.Topology.Subtopologies, 1)[:1]
		q.Topology.Subtopologies[0].SubtopologyID = "0"
		q.Topology.Subtopologies[0].SourceTopics = []string{"a"}
	}
	return q
}

// sendHeartbeat sends a request of heartbeatOf.
func (c plainConn) sendHeartbeat(q kmsg.Request) (code int16, epoch, intervalMs int32) {
	switch r := c.call(q).(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.ErrorCode, r.MemberEpoch, r.HeartbeatIntervalMillis
	case *kmsg.ShareGroupHeartbeatResponse:
		return r.ErrorCode, r.MemberEpoch, r.HeartbeatIntervalMillis
	case *kmsg.StreamsGroupHeartbeatResponse:
		return r.ErrorCode, r.MemberEpoch, r.HeartbeatIntervalMillis
	}
	c.t.Fatalf("%T is no heartbeat of a consumer, share or streams group", q)
	return 0, 0, 0
}

// joinAs joins a group of a type, as a static member if the type has those.
func joinAs(c plainConn, kind, group, member string) heartbeater {
	c.t.Helper()
	var epoch int32
	id := member
	beat := func(c plainConn) protocol.Code {
		var code int16
		var next int32
		switch kind {
		case "classic":
			if epoch > 0 {
				q := &kmsg.HeartbeatRequest{Version: 3, Group: group, MemberID: id, Generation: epoch}
				return protocol.Code(c.call(q).(*kmsg.HeartbeatResponse).ErrorCode)
			}
			r := c.call(classicJoin(group, member)).(*kmsg.JoinGroupResponse)
			if code, next = r.ErrorCode, r.Generation; code == 0 {
				id = r.MemberID
			}
		default:
			code, next, _ = c.sendHeartbeat(heartbeatOf(kind, group, id, epoch))
		}
		if code == 0 {
			epoch = next
		}
		return protocol.Code(code)
	}
	// The coordinator starts with the first FindCoordinator. The connection's deadline ends the loop.
	for {
		c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: group})
		switch code := beat(c); code {
		case protocol.None:
			return beat
		case protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress:
		default:
			c.t.Fatalf("%s joins %s: %v", member, group, code)
		}
	}
}

func classicJoin(group, instance string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{Version: 5, Group: group, InstanceID: &instance, ProtocolType: "test",
		SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}}
}

// A reset removes the members whose connections are all closed, and the others only on request.
func TestResetDropsMembers(t *testing.T) {
	t.Parallel()
	b := Start(t, append(longSessions, Fixtures(folder(t, "topics.jsonl", `{"topic":"a"}`)))...)
	closed, open := dialPlain(t, b), dialPlain(t, b)
	live, dead := map[string]heartbeater{}, map[string]heartbeater{}
	for _, kind := range []string{"classic", "consumer", "share", "streams"} {
		dead[kind] = joinAs(closed, kind, kind+"-dead", "m")
		live[kind+"-live"] = joinAs(open, kind, kind+"-live", "m")
		live[kind+"-moved"] = joinAs(closed, kind, kind+"-moved", "m")
		if code := live[kind+"-moved"](open); code != protocol.None {
			t.Fatalf("%s: a heartbeat on another connection got %v", kind, code)
		}
		if kind != "classic" { // its join would wait for the first member
			joinAs(closed, kind, kind+"-dead", "second")
			dead[kind+"-beside a live one"] = joinAs(closed, kind, kind+"-live", "second")
		}
	}
	closed.hangUp()
	// The broker forgets a connection just after it has closed it.
	for end := time.Now().Add(timeout); len(open.groups()) != len(live); Reset(t, b) {
		if time.Now().After(end) {
			t.Fatalf("the groups are %q, want those with connected members", open.groups())
		}
	}
	check := func(members map[string]heartbeater, want protocol.Code) {
		t.Helper()
		for name, beat := range members {
			if got := beat(open); got != want {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	}
	check(live, protocol.None)
	check(dead, protocol.UnknownMemberID)
	ResetWith(t, b, broker.ResetOptions{AllMembers: true})
	if got := open.groups(); len(got) != 0 {
		t.Errorf("the groups %q are left", got)
	}
	check(live, protocol.UnknownMemberID)
}

// A client notices that a fault has closed its connection only at its next heartbeat.
func TestResetKeepsAMemberThatAFaultHasCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := NewNetwork(t)
		b := Start(t, append(longSessions, WithNetwork(network))...)
		kafka := Control(t, b)
		consumer := client(t, b, kgo.Dialer(network.Dial), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a"),
			kgo.RetryBackoffFn(func(int) time.Duration { return 2 * time.Second }))
		kafka.CreateTopic(Topic{Name: "a"})
		before := kafka.WaitPositions("g").Members
		kafka.Inject(Fault{Keys: []string{"Heartbeat"}, Disconnect: true}).Wait(1)
		synctest.Wait()
		Reset(t, b)
		Reset(t, b)
		kafka.CreateTopic(Topic{Name: "a"})
		if after := kafka.WaitPositions("g").Members; after[0].ID != before[0].ID {
			t.Errorf("the member was %v, and is %v", before, after)
		}
		consumer.Close()
	})
}

// The broker reads nothing from a connection while its JoinGroup waits, but a reset sees that the
// client is gone.
func TestResetDropsAWaitingMember(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a closed peer without a read")
	}
	t.Parallel()
	b := Start(t)
	open, waiting := dialPlain(t, b), dialPlain(t, b)
	joinAs(open, "classic", "g", "first")
	members := func() int {
		q := &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}
		return len(open.call(q).(*kmsg.DescribeGroupsResponse).Groups[0].Members)
	}
	waiting.send(classicJoin("g", "second"))
	testwait.Condition(t, "the second member waits", func() bool { return members() == 2 })
	waiting.Close()
	testwait.Condition(t, "a reset removes it", func() bool {
		Reset(t, b)
		return members() == 1
	})
}
