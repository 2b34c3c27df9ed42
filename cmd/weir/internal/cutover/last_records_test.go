package cutover

import (
	"testing"

	"weir/protocol"
)

// A switch waits for leaders. Every other reason for missing records ends the switch, because it
// can last.
func TestSeeksLeader(t *testing.T) {
	for code, want := range map[protocol.Code]bool{
		protocol.LeaderNotAvailable:  true,
		protocol.NotLeaderOrFollower: true,
		protocol.BrokerNotAvailable:  true,
		protocol.InvalidPartitions:   true,
		protocol.None:                false,
		protocol.NetworkException:    false,
		protocol.InconsistentTopicID: false,
	} {
		if got := (missing{code: code}).seeksLeader(); got != want {
			t.Errorf("%s: %v, want %v", code, got, want)
		}
	}
}
