package stale

import (
	"testing"
	"time"
)

// The limit on rebalances must not be spent on repeated heartbeats, or on a topic that a reset has since replaced.
func TestRejoinsAreLimitedForOneNumberOfPartitions(t *testing.T) {
	var tracker Tracker
	c, now := &Conn{}, time.Unix(1e9, 0)
	has := func(n int32) func(string) int32 { return func(string) int32 { return n } }
	assignOne := func() {
		tracker.Leads(c, "g", "m", []string{"t"})
		tracker.Assigned(c, "g", "m", map[string]int32{"t": 1})
	}
	countRebalances := func() (n int) {
		for ; n <= maxRejoins && tracker.MustRejoin("g", "m", has(2)); n++ {
			tracker.MustRejoin("g", "m", has(2)) // KafkaJS sends a heartbeat for each of its fetchers
			assignOne()
		}
		return n
	}
	reset := func() {
		tracker.Begin()
		tracker.End(&Reset{At: now, Members: []Member{{"g", "m"}}})
	}
	tracker.Identify(c, []byte("app"), 1, nil)
	tracker.Member(c, "g", "m", true, now)
	assignOne()
	for _, step := range []struct {
		name string
		told int32
		want int
	}{
		{"a new partition", 2, maxRejoins},
		{"an assignor that omits it on purpose", 2, 0},
		{"an auto-created topic that has grown", 1, maxRejoins},
	} {
		reset()
		tracker.Told("app", c, has(step.told))
		assignOne()
		if got := countRebalances(); got != step.want {
			t.Errorf("%s: %d rebalances, want %d", step.name, got, step.want)
		}
	}
}

// KafkaJS rejoins once for each fetcher that has failed, and can refresh its metadata between the assignments.
func TestOnlyTheFirstAssignmentOfAGenerationCounts(t *testing.T) {
	var tracker Tracker
	c := &Conn{}
	tracker.Leads(c, "g", "m", []string{"t"})
	tracker.Begin()
	tracker.End(&Reset{Members: []Member{{"g", "m"}}})
	tracker.Leads(c, "g", "m", []string{"t"})
	tracker.Assigned(c, "g", "m", map[string]int32{"t": 1})
	tracker.Assigned(c, "g", "m", map[string]int32{"t": 2})
	if !tracker.MustRejoin("g", "m", func(string) int32 { return 2 }) {
		t.Error("the group keeps an assignment without the second partition")
	}
}

// The coordinator has stopped between the leader's join and its assignment, and has loaded the previous generation.
func TestRejoinAfterAnInterruptedRebalance(t *testing.T) {
	var tracker Tracker
	c, two := &Conn{}, map[string]int32{"t": 2}
	tracker.Leads(c, "g", "m", []string{"t"})
	tracker.Begin()
	tracker.End(&Reset{Members: []Member{{"g", "m"}}, Assignments: []Assignment{{"g", "m", []string{"t"}, two}}})
	for _, want := range []bool{true, false} {
		if got := tracker.MustRejoin("g", "m", func(string) int32 { return 2 }); got != want {
			t.Errorf("got %t, want %t", got, want)
		}
		tracker.Leads(c, "g", "m", []string{"t"})
		tracker.Assigned(c, "g", "m", two)
	}
}

// The leader has not received the response, and a second reset has restored its number of partitions.
func TestRejoinIsRepeatedUntilItHappens(t *testing.T) {
	var tracker Tracker
	c, two := &Conn{}, map[string]int32{"t": 2}
	for _, partitions := range []int32{4, 2} {
		tracker.Begin()
		tracker.End(&Reset{Members: []Member{{"g", "m"}}, Assignments: []Assignment{{"g", "m", []string{"t"}, two}}})
		if !tracker.MustRejoin("g", "m", func(string) int32 { return partitions }) {
			t.Errorf("with %d partitions, the leader need not rejoin", partitions)
		}
	}
	tracker.Leads(c, "g", "m", []string{"t"})
	tracker.Assigned(c, "g", "m", two)
	if tracker.WillRebalance("g", func(string) int32 { return 2 }) {
		t.Error("the group still has to rebalance")
	}
}
