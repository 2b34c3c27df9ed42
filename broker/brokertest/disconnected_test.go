package brokertest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
)

func TestDisconnectedMembersAreRemoved(t *testing.T) {
	t.Parallel()
	b := Start(t, append([]Option{Set("group.remove.disconnected.members", "true")}, longSessions...)...)
	paused, killed := dialPlain(t, b), dialPlain(t, b)
	stay := []heartbeater{joinAs(killed, "classic", "classic", "static"), joinAs(killed, "consumer", "consumer", "static")}
	for _, kind := range []string{"share", "streams"} {
		stay = append(stay, joinAs(paused, kind, kind, "paused"))
		joinAs(killed, kind, kind, "killed")
	}
	killed.hangUp()
	for _, group := range []string{"share", "streams"} {
		testwait.Condition(t, "the killed member is removed", func() bool {
			g, err := b.Control().Describe(t.Context(), group)
			return err == nil && len(g.Members) < 2
		})
	}
	for i, beat := range stay {
		if code := beat(paused); code != protocol.None {
			t.Errorf("member %d, which is static or connected: %v", i, code)
		}
	}
}

func TestACommitCountsAsAConnection(t *testing.T) {
	t.Parallel()
	b := Start(t, append([]Option{Set("group.remove.disconnected.members", "true")}, longSessions...)...)
	first, second := dialPlain(t, b), dialPlain(t, b)
	joinAs(first, "streams", "g", "reconnects")
	joinAs(first, "streams", "g", "killed")
	second.call(&kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: "reconnects"})
	first.hangUp()
	var left int
	testwait.Condition(t, "the killed member is removed", func() bool {
		g, err := b.Control().Describe(t.Context(), "g")
		if err != nil {
			return false
		}
		left = len(g.Members)
		return left < 2
	})
	if left != 1 {
		t.Error("the member that has committed on an open connection was removed too")
	}
}
