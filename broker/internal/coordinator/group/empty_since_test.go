package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
)

// heartbeatsOf has a function for each protocol that sends a heartbeat of the static member "m",
// and returns the error code and the member's epoch.
var heartbeatsOf = map[string]func(h *harness, epoch int32) (int16, int32){
	"consumer": func(h *harness, epoch int32) (int16, int32) {
		q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		q.Version, q.Group, q.MemberID, q.InstanceID, q.MemberEpoch = 1, "g", "m", new("i"), epoch
		if epoch == epochJoin {
			q.RebalanceTimeoutMillis, q.SubscribedTopicNames = 20_000, []string{"left"}
			q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		r := h.ask(func(m *Machine) coordinator.Effects {
			return m.ConsumerGroupHeartbeat(h.now, 1, Client{ID: "c"}, q)
		}).(*kmsg.ConsumerGroupHeartbeatResponse)
		return r.ErrorCode, r.MemberEpoch
	},
	"streams": func(h *harness, epoch int32) (int16, int32) {
		r := beat(h, epoch, func(q *kmsg.StreamsGroupHeartbeatRequest) { q.InstanceID = new("i") })
		return r.ErrorCode, r.MemberEpoch
	},
}

func harnessWithTopic(t *testing.T, cfg *Config) *harness {
	h := newHarness(t, cfg)
	h.md = h.md.with("left", 1, 1)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	return h
}

func TestRetentionCountsFromLastMember(t *testing.T) {
	for name, heartbeat := range heartbeatsOf {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig()
			cfg.OffsetsRetentionMs, cfg.OffsetsRetentionCheckMs = 10_000, 100
			h := harnessWithTopic(t, cfg)
			_, epoch := heartbeat(h, epochJoin)
			h.ask(func(m *Machine) coordinator.Effects {
				return m.OffsetCommit(h.now, 1, &kmsg.OffsetCommitRequest{
					Version: 9, Group: "g", MemberID: "m", Generation: epoch, RetentionTimeMillis: -1,
					Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "left", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}},
				})
			})
			h.advance(20_000, nil)
			if code, _ := heartbeat(h, epochLeave); code != 0 {
				t.Fatalf("leaving failed with error %d", code)
			}
			h.advance(5_000, nil)
			h.reload()
			h.advance(4_800, nil)
			if g := h.m.groups["g"]; g == nil || len(g.offsets.topics) == 0 {
				t.Fatal("the offset expired before the retention had passed since the last member left")
			}
			h.advance(400, nil)
			if h.m.groups["g"] != nil {
				t.Error("the group has not expired")
			}
		})
	}
}

func TestStaticMemberRepeatsItsJoin(t *testing.T) {
	for name, heartbeat := range heartbeatsOf {
		h := harnessWithTopic(t, testConfig())
		_, first := heartbeat(h, epochJoin)
		if code, again := heartbeat(h, epochJoin); code != 0 || again != first {
			t.Errorf("%s: the second join got error %d and epoch %d, want no error and epoch %d", name, code, again, first)
		}
	}
}
