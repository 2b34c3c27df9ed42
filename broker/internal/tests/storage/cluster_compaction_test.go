package storage_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
)

// A tombstone stays on the leader and on the other follower while a replica is down, and goes when
// that replica has compacted its log too.
func TestTombstoneWaitsForAbsentReplica(t *testing.T) {
	c, log := testbed.StartCluster(t, 3, "log.cleaner.backoff.ms=20", "log.cleanup.policy=compact", "log.roll.ms=1",
		"log.cleaner.min.cleanable.ratio=0", "log.cleaner.delete.retention.ms=0", "replica.fetch.wait.max.ms=20")
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 1, 2, 3)
	_, id := x.Partition("t", 0)
	now := time.Now().UnixMilli()
	produce := func(key string, value []byte) {
		b := record.Builder{LeaderEpoch: -1}
		now += 10 // rolls the segment
		b.Add(now, []byte(key), value)
		testbed.Eventually(t, "the record is acknowledged", func() bool {
			r, err := x.Ask(1, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}},
			}}})
			return err == nil && r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	held := func(broker int32) float64 {
		return testbed.Scrape(t, c.Broker(broker))[`weir_tombstones_held_back{topic="t",partition="0"}`]
	}
	produce("deleted", []byte("old"))
	if err := c.Stop(3); err != nil {
		t.Fatal(err)
	}
	produce("deleted", nil)
	testbed.Eventually(t, "both replicas keep the expired tombstone", func() bool {
		produce("filler", []byte("x"))
		return held(1) == 1 && held(2) == 1
	})
	_, raw := x.Read(t, 1, "t", id)
	if !strings.Contains(string(raw), "deleted") || strings.Contains(string(raw), "old") {
		t.Errorf("the leader has %q, want the tombstone without the old value", raw)
	}
	text := log.String()
	if n := strings.Count(text, "compaction retains expired tombstones"); n != 2 || !strings.Contains(text, "replicas=[3]") {
		t.Errorf("the absent replica is logged %d times, want once by each other replica:\n%s", n, text)
	}
	if err := c.Restart(testwait.Context(t), 3); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "the replica is in sync", func() bool { p, _ := x.Partition("t", 0); return len(p.ISR) == 3 })
	produce("filler", []byte("x")) // ends the segment into which the replica has fetched the tombstone
	for broker := int32(1); broker <= 2; broker++ {
		testbed.Eventually(t, "the tombstone is gone", func() bool {
			_, raw := x.Read(t, broker, "t", id)
			return !strings.Contains(string(raw), "deleted") && held(broker) == 0
		})
	}
}
