package group

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
	"weir/protocol"
)

// crowd is the number of members that try to join one group.
const crowd = 10_000

// TestCrowds checks groups that 10,000 members want to join. A group takes no more members than its
// limit, and remembers nothing of the others.
func TestCrowds(t *testing.T) {
	for _, x := range []struct {
		kind  string
		limit int
		each  int64 // most bytes that a member may take
		join  func(m *Machine, id string) (coordinator.Effects, func(any) (code int16, message *string))
	}{
		{"share", 200, 1024, joinShare},
		{"streams", 200, 1024, joinStreams},
		{"streams", crowd, 1024, joinStreams},
	} {
		t.Run(fmt.Sprintf("%s, at most %d", x.kind, x.limit), func(t *testing.T) {
			cfg := testConfig()
			cfg.ShareMaxSize, cfg.StreamsMaxSize = int32(x.limit), int32(x.limit)
			m := New(cfg, newTestMetadata().with("t", 1, 10))
			m.Elected(1000)
			before, full := testheap.Live(), int64(0)
			for i := range crowd {
				e, answer := x.join(m, fmt.Sprintf("member-%05d", i))
				code, message := answer(e.Replies[0].Response)
				want := protocol.None
				if i >= x.limit {
					want = protocol.GroupMaxSizeReached
				}
				if protocol.Code(code) != want {
					t.Fatalf("member %d got %v, want %v", i, protocol.Code(code), want)
				}
				if text := fmt.Sprintf("The %s group has reached its maximum capacity of %d members.", x.kind, x.limit); i >= x.limit && *message != text {
					t.Fatalf("member %d got the message %q, want %q", i, *message, text)
				}
				for _, r := range e.Records {
					if err := m.Replay(coordinator.Position{ProducerID: -1}, r); err != nil {
						t.Fatal(err)
					}
				}
				if i == x.limit-1 {
					full = testheap.Live()
				}
			}
			after := testheap.Live()
			each, rest := (full-before)/int64(x.limit), after-full
			t.Logf("%d bytes a member, and %d bytes for all others", each, rest)
			if each > x.each || rest > 64<<10 {
				t.Errorf("%d bytes a member, and %d bytes for all others", each, rest)
			}
			if n := m.groups["g"].memberCount(); n != x.limit {
				t.Errorf("the group has %d members", n)
			}
			runtime.KeepAlive(m)
		})
	}
}

func joinShare(m *Machine, id string) (coordinator.Effects, func(any) (int16, *string)) {
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.SubscribedTopicNames = "g", id, []string{"t"}
	return m.ShareGroupHeartbeat(1000, 1, Client{ID: "c", Host: "/h"}, q), func(r any) (int16, *string) {
		resp := r.(*kmsg.ShareGroupHeartbeatResponse)
		return resp.ErrorCode, resp.ErrorMessage
	}
}

func joinStreams(m *Machine, id string) (coordinator.Effects, func(any) (int16, *string)) {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.RebalanceTimeoutMillis = 1, "g", id, 20_000
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"t"}}}}
	return m.StreamsGroupHeartbeat(1000, 1, Client{ID: "c", Host: "/h"}, q), func(r any) (int16, *string) {
		resp := r.(*StreamsHeartbeat).Response
		return resp.ErrorCode, resp.ErrorMessage
	}
}

// TestManyProtocols lets a member join a classic group with very many protocols, each named twice.
// If the group compared them with each other, the test would take minutes.
func TestManyProtocols(t *testing.T) {
	n := testenv.IfShort(30_000, 300_000)
	m := &classicMember{}
	for i := range 2 * n {
		m.protocols = append(m.protocols, classicProtocol{name: fmt.Sprint("protocol-", i%n)})
	}
	c := &classicGroup{members: []*classicMember{m}, supported: map[string]int{}}
	c.countProtocols(m, 1)
	if len(c.supported) != n || c.supported["protocol-7"] != 1 {
		t.Errorf("%d protocols are supported, protocol-7 by %d members, want %d and 1", len(c.supported), c.supported["protocol-7"], n)
	}
	if got := c.selectProtocol(); got != "protocol-0" {
		t.Errorf("the group selects %s, want the first protocol of its member", got)
	}
	if c.countProtocols(m, -1); len(c.supported) != 0 {
		t.Errorf("%d protocols are left of a member that has gone", len(c.supported))
	}
}
