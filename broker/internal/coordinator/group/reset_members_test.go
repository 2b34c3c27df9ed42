package group

import (
	"slices"
	"testing"

	"weir/broker/internal/coordinator"
)

// A member that may be looking for its new coordinator stays until it has had the time for that.
func TestDropMembersAfterAnElection(t *testing.T) {
	m := New(&Config{}, versionOnly{})
	value := groupValue{protocolType: "test", protocol: new("p"), members: []memberValue{{id: "m", sessionMs: 600_000}}}
	m.groups["g"] = &group{id: "g", metadata: appendGroupValue(nil, &value)}
	m.Elected(1000)
	none := func(string, string) bool { return false }
	timers := m.DropMembers(2000, 1, none, nil).Timers
	want := coordinator.Timer{Key: timer(timerClassicSession, "g", "m"), At: 1000 + ReconnectMs}
	if m.groups["g"].classic.empty() || !slices.Contains(timers, want) {
		t.Errorf("got the timers %v, want a member whose session ends at %d", timers, want.At)
	}
	cut := coordinator.Timer{Key: want.Key, At: 9000 + ReconnectMs}
	if timers := m.DropMembers(9000, 1, none, func(string, string) bool { return true }).Timers; !slices.Contains(timers, cut) {
		t.Errorf("got the timers %v, want the whole time for a member that a fault has disconnected", timers)
	}
	if m.DropMembers(want.At, 2, none, nil); !m.groups["g"].classic.empty() {
		t.Error("the member stays after it has had the time to reconnect")
	}
}

type versionOnly struct{ Metadata }

func (versionOnly) Version() int64 { return 1 }
