package redrive

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/fetch"
	"weir/internal/report/partitioner"
)

func TestProgressThatMayHaveExpired(t *testing.T) {
	b := start(t, brokertest.Set("offsets.retention.minutes", "60"))
	old := from("orders", 0, "old")
	old.Timestamp = time.Now().Add(-2 * time.Hour)
	b.write(old, from("orders", 0, "new"))
	b.run(Options{}, "map[] ", "partition 0 has no progress", "--assume-unsent")
	b.run(Options{Where: b.where("@key = new")}, "map[] ", "--assume-unsent") // its progress would hide the doubt
	group := b.run(Options{AssumeUnsent: true, Where: b.where("@key = new")}, "map[orders:1] failed=0 <nil>").Group
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
	b.must(fetchCommitted(t.Context(), b.client, group)) // waits for the marker
	b.must(b.admin.DeleteGroup(t.Context(), group))      // as its expiry does
	b.run(Options{}, "map[] ", "--assume-unsent")
	b.has("orders", "0:new", "0:old")
	b.run(Options{Again: true}, "map[orders:2] failed=0 <nil>")
}

func TestUpdatesThatMayMissTheirKeys(t *testing.T) {
	b := start(t)
	b.create("table", 6, "cleanup.policy=compact")
	for i := range 10 {
		key := fmt.Append(nil, "user", i)
		b.write(&kgo.Record{Topic: "table", Key: key, Value: key, Partition: partitioner.CRC32(key, 6)})
	}
	b.write(dead("user1"))
	b.run(Options{To: "table"}, "map[] failed=1", "--partitioner librdkafka")
	b.run(Options{To: "table", Partitioner: partitioner.Librdkafka}, "map[table:1] failed=0 <nil>")
	b.settle("table", fetch.ReadCommitted)
	for _, r := range b.control.Records("table") {
		if r.Partition != partitioner.CRC32(r.Key, 6) {
			t.Errorf("key %s is in partition %d", r.Key, r.Partition)
		}
	}
}
