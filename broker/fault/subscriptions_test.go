package fault

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSubscriptions(t *testing.T) {
	var s Subscriptions
	join := func(c *Connection, member, topic string) {
		s.NoteMember(c, MemberRequest{Group: "g", Member: member, Topics: []string{topic}, Joins: true})
	}
	topics := func(withGone bool) string {
		return strings.Join(slices.Sorted(slices.Values(s.Of("g", withGone).Topics)), "")
	}
	var first, second, third, fourth Connection
	for _, step := range []struct {
		name          string
		run           func()
		expected, all string
	}{
		{"joins", func() { join(&first, "1", "a"); join(&second, "2", "b") }, "ab", "ab"},
		{"a reset of connected members", s.Reset, "ab", "ab"},
		{"a disconnect", func() {
			s.NoteMember(&second, MemberRequest{Group: "g", Member: "2"})
			second.IsClosed.Store(true)
		}, "a", "ab"},
		{"a rejoin with a new id and topic", func() { join(&first, "3", "c") }, "c", "bc"},
		{"a reset of a disconnected member", s.Reset, "c", "c"},
		{"a reconnect", func() { s.NoteMember(&third, MemberRequest{Group: "g", Member: "2"}) }, "bc", "bc"},
		{"a departure", func() {
			s.NoteMember(&third, MemberRequest{Group: "g", Member: "2", Topics: []string{}, Leaves: true})
		}, "c", "bc"},
		{"a successor", func() { join(&fourth, "4", "d") }, "cd", "cd"},
		{"too many consumers", func() {
			for i := range maxSubscribers {
				s.NoteOffsetFetch(&second, fmt.Sprint(i), nil)
			}
		}, "cd", "cd"},
	} {
		if step.run(); topics(false) != step.expected || topics(true) != step.all || len(s.groups) > maxSubscribers {
			t.Fatalf("after %s: got %q and %q in %d groups, want %q and %q", step.name, topics(false), topics(true),
				len(s.groups), step.expected, step.all)
		}
	}
}
