package replica

import (
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// A marker that is reported as written, but is not, leaves its transaction open forever. That is
// harmless only in a followed topic, which has rejected the transaction's records.
func TestOnlyFollowedTopicsIgnoreMarkers(t *testing.T) {
	b := newBed(t, 1)
	followed := partition.ID{Topic: b.topic("followed", one, 0)}
	b.set("followed", "branch.state", "following")
	// No other rule of CheckAppend uses this code, so a failed partition stands in for one.
	other := partition.ID{Topic: b.topic("other", one, 0)}
	code, _ := b.m.changeReplica(other, func(r *replica, e *partition.Effects) { r.p.Fail(protocol.PolicyViolation, e) })
	wantCode(t, "failing the partition", code, protocol.None)

	for _, c := range []struct {
		name       string
		id         partition.ID
		isFollowed bool
		message    string
		marker     protocol.Code
	}{
		{"a followed topic", followed, true, followsMessage, protocol.None},
		{"another policy", other, false, "", protocol.PolicyViolation},
	} {
		if code, isFollowed := b.m.CheckAppend(c.id, 1); code != protocol.PolicyViolation || isFollowed != c.isFollowed {
			t.Errorf("%s: CheckAppend returns %v, %t", c.name, code, isFollowed)
		}
		if res := b.append(c.id, 1, batch(1, b.nowMs())); res.Code != protocol.PolicyViolation || res.Message != c.message {
			t.Errorf("%s: a producer gets %v, %q", c.name, res.Code, res.Message)
		}
		var res partition.AppendResult
		b.m.Append(c.id, &partition.AppendRequest{Version: 12, Acks: -1, Coordinator: true, TxnVersion: 2,
			Records: record.Marker(record.ControlAbort, 1, 0, 3, b.nowMs())}, &res)
		wantCode(t, c.name+": a marker", res.Code, c.marker)
	}
}
