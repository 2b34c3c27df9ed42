package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/findings"
)

func TestObserveAssignmentWithoutTenantPrefix(t *testing.T) {
	h := newHarness(t, testConfig())
	h.md = h.md.with("a.orders", 1, 1).with("orders", 2, 1)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"a.orders"}}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: []int32{0}}}}
	h.do(func(m *Machine) coordinator.Effects {
		return m.JoinGroup(h.now, 1, testClient("x"), &kmsg.JoinGroupRequest{Version: 3, Group: "a.billing",
			SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 20_000, ProtocolType: consumerType,
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}})
	})
	h.advance(6000, nil)
	h.do(func(m *Machine) coordinator.Effects {
		return m.SyncGroup(h.now, 1, &kmsg.SyncGroupRequest{Group: "a.billing", MemberID: "x-1", Generation: 1,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: "x-1", MemberAssignment: assignment.AppendTo(nil)}}})
	})
	groups := h.ask(func(m *Machine) coordinator.Effects { return m.Observe(h.now, 1) }).([]findings.Group)
	if got := groups[0].Members[0].Assigned; len(got) != 1 || got[0].Topic != "a.orders" {
		t.Errorf("the member has %v, want a partition of a.orders", got)
	}
}
