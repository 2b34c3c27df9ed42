package short

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testdamage"
)

// Consume prints the records before the damage and those of other partitions, and then fails.
func TestConsumeDamagedPartitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set("log.dirs", dir)).Addr()}}
	sh.create("orders", 3)
	c, err := kgo.NewClient(kgo.SeedBrokers(sh.Server), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for p, name := range []string{"value", "header", "intact"} {
		for _, n := range []string{"-0", "-1", "-2"} {
			r := &kgo.Record{Topic: "orders", Partition: int32(p), Value: []byte(name + n)}
			if err := c.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	testdamage.Value(t, dir, "value-1")
	testdamage.Header(t, dir, "header-1")
	var out strings.Builder
	err = Consume(ctx, sh.Options, Streams{strings.NewReader(""), &out, io.Discard}, Reading{Topic: "orders"})
	for _, p := range []string{"0", "1"} {
		if err == nil || !strings.Contains(err.Error(), "partition "+p+" of topic orders from offset 1,") {
			t.Errorf("got %v, want an error for offset 1 of partition %s", err, p)
		}
	}
	lines := strings.Fields(out.String())
	slices.Sort(lines)
	sh.want(strings.Join(lines, " "), "header-0 intact-0 intact-1 intact-2 value-0")
}
