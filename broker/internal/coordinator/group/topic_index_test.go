package group

import (
	"fmt"
	"testing"

	"weir/broker/internal/coordinator"
)

func TestTopicChangesVisitOnlyTheirGroups(t *testing.T) {
	b := newShareBed(t)
	b.every = 0
	b.metadata(b.md.with("orders", 1, 2).with("other", 2, 2))
	for i := range 100 {
		topic := "other"
		if i == 0 {
			topic = "orders"
		}
		b.heartbeat(fmt.Sprint("share", i), "a", 0, topic)
		b.answer(nil)
		commit := commitRequest(fmt.Sprint("offsets", i), "", -1, 1)
		commit.Topics[0].Topic = topic
		b.do(func(m *Machine) coordinator.Effects { return m.OffsetCommit(b.now, 1, commit) })
	}
	id, _ := b.md.TopicID("orders")
	deleted := []DeletedTopic{{Name: "orders", ID: id}}
	if got := b.m.groupsWith(deleted); len(got) != 2 {
		t.Fatalf("a deletion visits %v, want 2 groups", got)
	}
	b.m.groups["a visit panics"] = nil
	b.m.MetadataChanged(b.now, b.md.with("new", 3, 1))
	effects := b.m.DeleteTopicOffsets(b.now, deleted)
	delete(b.m.groups, "a visit panics")
	b.apply(effects)
	if got := b.m.groupsWith(deleted); len(got) > 0 || len(b.m.index.shareGroups) != 1 || len(b.m.names) != 1 {
		t.Errorf("the indexes keep the deleted topic, with the groups %v", got)
	}
}
