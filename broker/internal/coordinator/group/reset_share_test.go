package group

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// reset replaces the metadata, and removes the state of the partitions that are gone.
func (b *shareBed) reset(md *testMetadata) {
	b.metadata(md)
	b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects { return m.Reset(b.now, t) })
	for _, starts := range b.state {
		maps.DeleteFunc(starts, func(p partitionID, _ int64) bool {
			name, _ := md.TopicName(p.topic)
			return p.partition >= md.Partitions(name)
		})
	}
}

// wantStart lets a member initialize the topic a, and checks where one of its partitions starts.
func (b *shareBed) wantStart(group string, partition int32, want int64) {
	b.t.Helper()
	b.heartbeat(group, "m", 0, "a")
	b.answer(nil)
	id, _ := b.md.TopicID("a")
	if got, ok := b.state[group][partitionID{id, partition}]; !ok || got != want {
		b.t.Errorf("group %s, partition %d: got the start offset %d (initialized: %t), want %d", group, partition, got, ok, want)
	}
}

func TestShareGroupSurvivesReset(t *testing.T) {
	b := newShareBed(t)
	b.heartbeat("g", "m", 0, "a")
	b.reset(b.md)
	if b.reset(b.md); len(b.written) > 0 {
		t.Errorf("a repeated reset writes %d records", len(b.written))
	}
	b.reload()
	b.metadata(b.md.with("a", 1, 1))
	b.wantStart("g", 0, 0)
	b.wantStart("new", 0, -1)
	for range 2 {
		b.metadata(b.md.with("a", 1, 2))
		b.wantStart("g", 1, 0)
		b.reset(b.md.with("a", 1, 1))
	}

	b.heartbeat("g", "m", -1)
	b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.DeleteShareGroupOffsets(b.now, t, &kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "a"}},
		})
	})
	b.answer(nil)
	b.wantStart("g", 0, -1)
}

// The share coordinator handles a request from before the reset only after it.
func TestShareInitializationDuringReset(t *testing.T) {
	for _, isFixture := range []bool{true, false} {
		b := newShareBed(t)
		b.metadata(b.md.with("a", 1, 1))
		b.heartbeat("g", "m", 0, "a")
		if isFixture {
			b.reset(b.md)
		} else {
			b.reset(b.md.with("a", 0, 0))
			b.metadata(b.md.with("a", 1, 1))
		}
		if b.heartbeat("g", "m", 0, "a"); len(b.sends) != 1 {
			t.Errorf("%d concurrent requests to the share coordinator, want 1", len(b.sends))
		}
		b.answer(nil)
		b.wantStart("g", 0, 0)
	}
}

func TestAlteredShareOffsetsAfterReset(t *testing.T) {
	b := newShareBed(t)
	b.heartbeat("g", "m", 0, "a")
	b.reset(b.md.with("a", 1, 2))
	b.heartbeat("g", "m", -1)
	b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.AlterShareGroupOffsets(b.now, t, &kmsg.AlterShareGroupOffsetsRequest{
			GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "a", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 7}}},
			},
		})
	})
	b.answer(nil)
	if r := b.take(b.tokens).(*kmsg.AlterShareGroupOffsetsResponse); protocol.Code(r.ErrorCode) != protocol.None {
		t.Fatalf("got %+v", r)
	}
	b.wantStart("g", 0, 7)
	b.wantStart("g", 1, 0)
}
