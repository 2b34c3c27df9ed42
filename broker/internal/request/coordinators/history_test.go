package coordinators

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"weir/internal/report/grouphistory"
)

func TestHistoryIsBounded(t *testing.T) {
	h := history{log: slog.New(slog.DiscardHandler)}
	for i := range maxRebalances + 1 {
		h.Add("busy", grouphistory.Rebalance{DurationMs: int64(i)})
		h.Add(strconv.Itoa(i), grouphistory.Rebalance{})
	}
	busy := h.of("busy")
	if len(busy) != grouphistory.Kept || busy[len(busy)-1].DurationMs != maxRebalances {
		t.Errorf("got %v, want the last %d rebalances", busy, grouphistory.Kept)
	}
	if len(h.byGroup) != maxRebalances-grouphistory.Kept+1 || h.of("0") != nil {
		t.Errorf("got %d groups, and %v for the oldest", len(h.byGroup), h.of("0"))
	}
	if h.Forget("busy"); h.of("busy") != nil || h.count != maxRebalances-grouphistory.Kept {
		t.Errorf("got %d rebalances after a deletion", h.count)
	}
}

func TestRebalanceIsLogged(t *testing.T) {
	var out strings.Builder
	h := history{log: slog.New(slog.NewTextHandler(&out, nil))}
	h.Add("billing", grouphistory.Rebalance{Cause: grouphistory.Left, Reason: "poll\ntimeout", DurationMs: 1500,
		Member: grouphistory.NewMember("a-1", "a", "/10.0.0.1"), WaitedFor: grouphistory.NewMember("b-1", "b", "/10.0.0.2"),
		State: grouphistory.Completed})
	const want = `msg="group rebalance completed" group=billing cause="the member left" member=a-1 client=a ` +
		`host=10.0.0.1 reason="poll\ntimeout" duration=1.5s waited_for=b-1 waited_for_client=b ` +
		"waited_for_host=10.0.0.2\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %s, want %s", out.String(), want)
	}
}

// The consumer can join again before or after the rebalance for its departure has ended.
func TestPollTimeoutIsAddedLater(t *testing.T) {
	g := &Groups{history: history{log: slog.New(slog.DiscardHandler)}}
	add := func(cause grouphistory.Cause) {
		g.history.Add("g", grouphistory.Rebalance{Cause: cause, Member: grouphistory.Member{ID: "m"}})
	}
	add(grouphistory.Left)
	g.PollTimedOut("g", "m")
	add(grouphistory.Joined)
	g.PollTimedOut("g", "m")
	add(grouphistory.Left)
	add(grouphistory.Left)
	for i, want := range []bool{true, false, true, false} {
		if r := g.Rebalances("g")[i]; r.IsPollTimeout != want {
			t.Errorf("rebalance %d: %+v", i, r)
		}
	}
}
