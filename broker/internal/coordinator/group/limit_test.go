package group

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

func TestOffsetFetchAppliesTheLimit(t *testing.T) {
	m, known := New(testConfig(), newTestMetadata().with("t", 1, 1)), false
	m.UseLimit(func(written int32, topic protocol.UUID, partition int32) (int64, bool) {
		if written != 3 || topic != (protocol.UUID{15: 1}) {
			return coordinator.Unlimited(written, topic, partition)
		}
		return 10, known
	})
	commit := func(epoch int32) {
		t.Helper()
		if err := m.Replay(coordinator.Position{ProducerID: -1, LeaderEpoch: epoch}, coordinator.Record{
			Key: appendOffsetKey(nil, "g", "t", 0), Value: appendOffsetValue(nil, 40, 7, "", 0, -1, protocol.UUID{}),
		}); err != nil {
			t.Fatal(err)
		}
	}
	fetch := func(stable bool) *kmsg.OffsetFetchResponseGroup {
		q := &kmsg.OffsetFetchRequestGroup{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}}
		return m.OffsetFetch(0, 1, 8, q, stable).Replies[0].Response.(*kmsg.OffsetFetchResponseGroup)
	}
	expect := func(offset int64, epoch int32, code protocol.Code) {
		t.Helper()
		if p := fetch(true).Topics[0].Partitions[0]; p.Offset != offset || p.LeaderEpoch != epoch || p.ErrorCode != int16(code) {
			t.Errorf("got %+v, want offset %d in epoch %d, and %v", p, offset, epoch, code)
		}
	}
	commit(3)
	expect(-1, -1, protocol.UnstableOffsetCommit)
	if got := fetch(false); got.ErrorCode != int16(protocol.CoordinatorLoadInProgress) || len(got.Topics) > 0 {
		t.Errorf("a consumer that does not require stable offsets gets %+v", got)
	}
	known = true
	expect(10, -1, protocol.None)
	commit(4)
	expect(40, 7, protocol.None)
}

// A commit for a topic that a recovery has lost restarts the group in its successor. Any other one for an old id is ignored.
func TestCommitOfLostTopic(t *testing.T) {
	current := protocol.UUID{15: 1}
	for epoch, want := range map[int32]int64{3: 0, 4: -1} {
		m := New(testConfig(), newTestMetadata().with("t", 1, 1))
		m.UseLimit(func(written int32, topic protocol.UUID, partition int32) (int64, bool) {
			if written == 3 && topic == current {
				return 100, true
			}
			return coordinator.Unlimited(written, topic, partition)
		})
		at, r := coordinator.Position{ProducerID: -1, LeaderEpoch: epoch}, coordinator.Record{
			Key: appendOffsetKey(nil, "g", "t", 0), Value: appendOffsetValue(nil, 40, 7, "", 0, -1, protocol.UUID{15: 2}),
		}
		if err := m.Replay(at, r); err != nil {
			t.Fatal(err)
		}
		exported := r.Value
		if want == 0 {
			exported = appendOffsetValue(nil, 0, -1, "", 0, -1, current)
		}
		if got, _ := m.LimitRecord(at, r); !bytes.Equal(got.Value, exported) {
			t.Errorf("a commit of epoch %d is exported as %x, want %x", epoch, got.Value, exported)
		}
		q := &kmsg.OffsetFetchRequestGroup{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: current, Partitions: []int32{0}}}}
		p := m.OffsetFetch(0, 1, 8, q, true).Replies[0].Response.(*kmsg.OffsetFetchResponseGroup).Topics[0].Partitions[0]
		if p.Offset != want || p.LeaderEpoch != -1 || p.ErrorCode != 0 {
			t.Errorf("a commit of epoch %d: got %+v, want offset %d", epoch, p, want)
		}
	}
}
