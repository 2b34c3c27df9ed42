package replica

import (
	"slices"
	"sync"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/protocol"
)

// noted is an older part in tiered storage that records what a broker expects of it.
type noted struct {
	tiered
	mu       sync.Mutex
	expected [][2]int64
}

func (n *noted) Expect(start, end, _ int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.expected = append(n.expected, [2]int64{start, end})
}

func (n *noted) expects(start, end int64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.expected, [2]int64{start, end})
}

// A broker notes beside the log which records lie in tiered storage, before retention deletes them
// from the log. After a restart, the store may have less.
func TestOlderRecordsAreNoted(t *testing.T) {
	part := &noted{tiered: tiered{&remotelogtest.Part{}}}
	part.Add(olderBatch(0, 0, 10))
	b := newWALBed(t, t.TempDir())
	b.close()
	b.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
	b.open()
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	b.set("t", "remote.storage.enable", "true")
	b.set("t", "local.retention.bytes", "1")
	b.ok(id, 5)
	b.m.deleteAllOldSegments()
	if part.expects(0, 10) {
		t.Fatal("expected before there was a note")
	}
	b.close()
	b.open()
	b.ok(id, 1)
	if !part.expects(0, 10) {
		t.Errorf("after a restart, the broker expects %v", part.expected)
	}
	// Without tiered storage, the notes end.
	b.set("t", "remote.storage.enable", "false")
	b.m.checkpoint()
	b.close()
	part.expected = nil
	b.open()
	b.set("t", "remote.storage.enable", "true")
	b.ok(id, 1)
	if len(part.expected) > 0 {
		t.Errorf("after the topic has left tiered storage, the broker expects %v", part.expected)
	}
}

// A follower learns from its leader which records lie in tiered storage.
func TestFollowerNotesOlderRecords(t *testing.T) {
	inRing(t, func(x *ring) {
		parts := map[int32]*noted{}
		for i, n := range x.nodes {
			part := &noted{tiered: tiered{&remotelogtest.Part{}}}
			part.Add(olderBatch(0, 0, 20))
			parts[int32(i)] = part
			n.m.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
		}
		id := x.topic("t", 1, 2, 3)
		on := "true"
		x.mu.Lock()
		x.commit([]controller.Record{
			&controller.ConfigRecord{ResourceType: controller.TopicConfig, ResourceName: "t", Name: "remote.storage.enable", Value: &on},
		})
		x.mu.Unlock()
		if _, code := x.produce(1, id, 10); code != protocol.None {
			t.Fatal(code)
		}
		x.until("the followers expect the older records", func() bool {
			n := 0
			for _, part := range parts {
				if part.expects(0, 20) {
					n++
				}
			}
			return n == 2
		})
		if res := x.nodes[1].m.DeleteRecords(id, 15); res.Code != protocol.None {
			t.Fatal(res.Code)
		}
		x.until("the followers delete what the leader has deleted", func() bool {
			return parts[2].Start() == 15 && parts[3].Start() == 15
		})
	})
}
