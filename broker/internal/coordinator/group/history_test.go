package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
)

type testHistory struct {
	groups []string
	ended  []grouphistory.Rebalance
}

func (x *testHistory) Add(group string, r grouphistory.Rebalance) {
	x.groups, x.ended = append(x.groups, group), append(x.ended, r)
}

func (x *testHistory) Forget(string) {}

func (x *testHistory) Departed(string, grouphistory.Departure) {}

// epochs returns the generation or epoch of each group that has members.
func (h *harness) epochs() map[string]int32 {
	all := map[string]int32{}
	for id, g := range h.m.groups {
		switch {
		case g.memberCount() == 0:
		case g.consumer != nil:
			all[id] = g.consumer.epoch
		case g.share != nil:
			all[id] = g.share.epoch
		case g.streams != nil:
			all[id] = g.streams.epoch
		default:
			all[id] = g.classic.generation
		}
	}
	return all
}

// checkRebalances checks after an operation that each new epoch belongs to a rebalance, and that no
// rebalance outlasts the work of its group. All scripts and random walks run it.
func (h *harness) checkRebalances(before map[string]int32, ended int) {
	h.t.Helper()
	for id, epoch := range h.epochs() {
		if old, had := before[id]; had && epoch > old && h.m.rebalances[id] == nil &&
			!slices.Contains(h.history.groups[ended:], id) {
			h.t.Fatalf("group %s went from epoch %d to %d without a rebalance", id, old, epoch)
		}
	}
	for id, r := range h.m.rebalances {
		g := h.m.groups[id]
		state := protocolOf(g).stateName()
		if g != nil && g.share != nil && (g.share.epoch > g.share.assignmentEpoch ||
			slices.ContainsFunc(g.share.members, func(m *shareMember) bool { return m.epoch != g.share.epoch })) {
			continue // share groups have no state for it
		}
		if state == "Stable" || state == "Empty" {
			h.t.Fatalf("group %s is %s, but has the rebalance %+v", id, state, *r)
		}
	}
}

// wantRebalances compares the rebalances that have ended since the last call.
func (h *harness) wantRebalances(want ...string) {
	h.t.Helper()
	var got []string
	for _, r := range h.history.ended {
		got = append(got, describeRebalance(r))
	}
	if h.history = (testHistory{}); !slices.Equal(got, want) {
		h.t.Errorf("got the rebalances\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func describeRebalance(r grouphistory.Rebalance) string {
	return fmt.Sprintf("%s %s@%s %q +%d, %s in %v, waited for %q", r.Cause, r.Member.ClientID, r.Member.Host,
		r.Reason, r.Further, r.State, r.Duration(), r.WaitedFor.ClientID)
}

// testClient returns a client whose classic member id is name-1.
func testClient(name string) Client { return Client{ID: name, Host: "/10.0.0.1", NewID: "1"} }

func (h *harness) joinAs(name, id string, instance *string, reason string, topics ...string) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: topics}
	q := &kmsg.JoinGroupRequest{Version: 3, Group: "g", MemberID: id, InstanceID: instance, Reason: &reason,
		SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 20_000, ProtocolType: consumerType,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	h.do(func(m *Machine) coordinator.Effects { return m.JoinGroup(h.now, 1, testClient(name), q) })
}

func (h *harness) syncAs(ids ...string) {
	for _, id := range ids {
		h.do(func(m *Machine) coordinator.Effects {
			return m.SyncGroup(h.now, 1, &kmsg.SyncGroupRequest{Group: "g", MemberID: id,
				Generation: m.groups["g"].classic.generation})
		})
	}
}

func TestClassicRebalances(t *testing.T) {
	h := newHarness(t, testConfig())
	join := func(name, id, reason string, topics ...string) { h.joinAs(name, id, nil, reason, topics...) }
	sync := h.syncAs
	join("a", "", "start", "t")
	join("b", "", "", "t")
	h.advance(6000, nil)
	sync("a-1", "b-1")
	h.wantRebalances(`joined a@10.0.0.1 "start" +1, completed in 6s, waited for ""`)

	join("c", "", "", "t")
	join("b", "b-1", "", "t")
	h.advance(4000, nil)
	const running = `joined c@10.0.0.1 "" +0, running in 4s, waited for "a"`
	if r, _ := h.m.RunningRebalance(h.now, "g"); describeRebalance(r) != running {
		t.Errorf("got %s, want %s", describeRebalance(r), running)
	}
	join("a", "a-1", "", "t")
	sync("a-1", "b-1", "c-1")
	h.wantRebalances(`joined c@10.0.0.1 "" +0, completed in 4s, waited for "a"`)

	join("c", "c-1", "", "t", "u")
	join("a", "a-1", "", "t")
	h.advance(20_000, nil) // b is stuck
	sync("a-1", "c-1")
	h.wantRebalances(`subscription-changed c@10.0.0.1 "" +0, completed in 20s, waited for "b"`)

	h.do(func(m *Machine) coordinator.Effects {
		return m.LeaveGroup(h.now, 1, &kmsg.LeaveGroupRequest{Version: 5, Group: "g",
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: "c-1", Reason: new(strings.Repeat("x", 1000))}}})
	})
	join("a", "a-1", "", "t")
	sync("a-1")
	h.advance(45_000, nil)
	h.wantRebalances(`left c@10.0.0.1 "`+strings.Repeat("x", 255)+`…" +0, completed in 0s, waited for ""`,
		`session-timeout a@10.0.0.1 "" +0, completed in 0s, waited for ""`)

	join("d", "", "", "t")
	h.advance(1000, nil)
	h.reload()
	h.wantRebalances(`joined d@10.0.0.1 "" +0, interrupted in 1s, waited for ""`)
}

func (h *harness) setPartitions(partitions int32) {
	h.md = h.md.with("t", 1, partitions)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
}

// confirmAssignment sends the heartbeat of a consumer that owns what it was assigned.
func (h *harness) confirmAssignment(id string) {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.RebalanceTimeoutMillis = 1, "g", id, 20_000
	q.SubscribedTopicNames, q.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if g := h.m.groups["g"]; g != nil && g.consumer.member(id) != nil {
		q.MemberEpoch = g.consumer.member(id).epoch
		for _, a := range g.consumer.member(id).assigned {
			q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: a.topic, Partitions: a.partitions})
		}
	}
	h.do(func(m *Machine) coordinator.Effects { return m.ConsumerGroupHeartbeat(h.now, 1, testClient(id), q) })
}

// The member that joins is the last to get its partitions, but the group waits for their owner.
func TestConsumerRebalances(t *testing.T) {
	h := newHarness(t, testConfig())
	addTopic, heartbeat := h.setPartitions, h.confirmAssignment
	addTopic(2)
	heartbeat("a")
	for _, id := range []string{"b", "a", "a", "b"} {
		h.advance(1000, nil)
		heartbeat(id)
	}
	h.wantRebalances(`joined a@10.0.0.1 "" +0, completed in 0s, waited for ""`,
		`joined b@10.0.0.1 "" +0, completed in 3s, waited for "a"`)

	addTopic(4)
	heartbeat("a")
	h.advance(2000, nil)
	heartbeat("b")
	h.advance(43_500, nil)
	heartbeat("b")
	h.wantRebalances(`topics-changed @ "" +0, completed in 2s, waited for "b"`,
		`session-timeout a@10.0.0.1 "" +0, completed in 500ms, waited for "b"`)
}

func TestShareRebalances(t *testing.T) {
	h := newHarness(t, testConfig())
	heartbeat := func(id string, epoch int32) {
		h.do(func(m *Machine) coordinator.Effects {
			return m.ShareGroupHeartbeat(h.now, 1, testClient(id), &kmsg.ShareGroupHeartbeatRequest{Version: 1,
				GroupID: "g", MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}})
		})
	}
	heartbeat("a", epochJoin)
	h.advance(2000, nil)
	heartbeat("b", epochJoin)
	h.advance(2000, nil)
	heartbeat("a", epochLeave)
	h.advance(2000, nil)
	heartbeat("b", h.m.groups["g"].share.member("b").epoch)
	h.wantRebalances(`joined a@10.0.0.1 "" +0, completed in 0s, waited for ""`,
		`joined b@10.0.0.1 "" +1, completed in 4s, waited for "b"`)
}

// After a member has held up a rebalance, the others need a moment too. They are not to blame.
func TestRebalanceNamesLongestWait(t *testing.T) {
	t.Run("consumer", func(t *testing.T) {
		h := newHarness(t, testConfig())
		h.setPartitions(6)
		for _, id := range []string{"a", "paused", "a", "a", "paused"} {
			h.confirmAssignment(id)
		}
		h.history = testHistory{}
		for range 13 {
			h.confirmAssignment("c")
			h.confirmAssignment("a")
			h.advance(4000, nil)
		}
		h.confirmAssignment("c")
		h.wantRebalances(`joined c@10.0.0.1 "" +1, completed in 48s, waited for "paused"`)
	})
	start := func(t *testing.T) *harness {
		h := newHarness(t, testConfig())
		h.joinAs("leader", "", nil, "", "t")
		h.joinAs("static", "", new("static"), "", "t")
		h.advance(6000, nil)
		return h
	}
	t.Run("static member", func(t *testing.T) {
		h := start(t)
		h.syncAs("leader-1", "static-1")
		h.history = testHistory{}
		h.joinAs("c", "", nil, "", "t")
		h.advance(1000, nil)
		h.joinAs("leader", "leader-1", nil, "", "t")
		h.advance(19_000, nil)
		h.syncAs("leader-1")
		h.wantRebalances(`joined c@10.0.0.1 "" +0, completed in 20s, waited for "static"`)
	})
	t.Run("slow leader", func(t *testing.T) {
		h := start(t)
		h.advance(9000, nil)
		h.syncAs("leader-1")
		h.wantRebalances(`joined leader@10.0.0.1 "" +1, completed in 15s, waited for "leader"`)
	})
	t.Run("stuck leader", func(t *testing.T) {
		h := start(t)
		h.syncAs("static-1")
		h.advance(21_000, nil)
		h.joinAs("static", "static-1", new("static"), "", "t")
		h.syncAs("static-1")
		h.wantRebalances(`joined leader@10.0.0.1 "" +2, completed in 27s, waited for "leader"`)
	})
}
