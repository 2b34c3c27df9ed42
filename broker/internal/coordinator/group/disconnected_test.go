package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
)

func TestRemoveDisconnected(t *testing.T) {
	h := newHarness(t, testConfig())
	sweep := func(afterMs int64, want int, connected ...string) {
		t.Helper()
		h.advance(afterMs, nil)
		h.do(func(m *Machine) coordinator.Effects {
			return m.RemoveDisconnected(h.now, 1, func(_, member string) bool { return slices.Contains(connected, member) })
		})
		if got := h.m.groups["g"].memberCount(); got != want {
			t.Fatalf("%d members, want %d", got, want)
		}
	}
	h.joinAs("a", "", nil, "", "t")
	h.joinAs("static", "", new("static"), "", "t")
	sweep(0, 2, "a-1")
	h.advance(6000, nil)
	h.syncAs("a-1", "static-1")
	sweep(0, 2)
	sweep(900, 2, "a-1") // it has reconnected in time
	h.joinAs("b", "", nil, "", "t")
	sweep(900, 3, "b-1")
	sweep(999, 3, "b-1")
	sweep(1, 2, "b-1")
	if r, _ := h.m.RunningRebalance(h.now, "g"); r.Cause != grouphistory.Joined || r.Lost.ClientID != "a" || r.LostCause != grouphistory.Disconnected {
		t.Errorf("the history hides the removal: %+v", r)
	}
}

func TestNewCoordinatorRemovesNobody(t *testing.T) {
	m := New(&Config{}, versionOnly{})
	value := groupValue{protocolType: "test", protocol: new("p"), members: []memberValue{{id: "m", sessionMs: 600_000}}}
	m.groups["g"] = &group{id: "g", metadata: appendGroupValue(nil, &value)}
	m.Elected(0)
	isRemoved := func(at int64) bool {
		for _, now := range []int64{at, at + disconnectedMs} {
			m.RemoveDisconnected(now, 1, func(string, string) bool { return false })
		}
		return m.groups["g"].classic.empty()
	}
	if isRemoved(60_000) {
		t.Fatal("a member that has not found its new coordinator is removed")
	}
	if m.Heartbeat(70_000, 1, &kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}); !isRemoved(70_000) {
		t.Error("a member that has disconnected from its new coordinator stays")
	}
}

func TestDuplicateInstanceIsInTheHistory(t *testing.T) {
	h := newHarness(t, testConfig())
	h.joinAs("a", "", new("i"), "", "t")
	h.advance(6000, nil)
	h.syncAs("i-1")
	h.history = testHistory{}
	h.joinAs("b", "", new("i"), "", "t")
	h.wantRebalances(`replaced a@10.0.0.1 "" +0, completed in 0s, waited for ""`)
}

// These renew a session without a heartbeat of the member.
func TestOnlyItsOwnHeartbeatEndsAMembersMove(t *testing.T) {
	for name, renew := range map[string]func(m *Machine, now int64) coordinator.Effects{
		"commit": func(m *Machine, now int64) coordinator.Effects {
			return m.OffsetCommit(now, 1, &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: "a-1", Generation: 1})
		},
		"upgrade": func(m *Machine, now int64) coordinator.Effects {
			return m.ConsumerGroupHeartbeat(now, 1, Client{}, &kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: "g", MemberID: "new", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"},
				Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			})
		},
	} {
		h := newHarness(t, testConfig())
		h.joinAs("a", "", nil, "", "t")
		h.advance(6000, nil)
		h.syncAs("a-1")
		h.reload()
		h.do(func(m *Machine) coordinator.Effects { return renew(m, h.now) })
		want := h.m.groups["g"].memberCount()
		for range 2 {
			h.advance(disconnectedMs, nil)
			h.do(func(m *Machine) coordinator.Effects {
				return m.RemoveDisconnected(h.now, 1, func(_, member string) bool { return member == "new" })
			})
		}
		if got := h.m.groups["g"].memberCount(); got != want || got == 0 {
			t.Errorf("%s: %d of %d members are left", name, got, want)
		}
	}
}
