package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/peek"
	keyed "weir/internal/report/partitioner"
	"weir/internal/testkit/testwait"
)

// idle is a cluster without records that wait for a broker.
type idle struct{ left int }

func (i *idle) Next() (int, int64) { i.left--; return i.left, 0 }
func (i *idle) Rem() int           { return i.left }

// TestPartitionsTakeTurns gives records of 1 KB to a topic with many partitions. Kafka's producer
// chooses another partition after a batch.
func TestPartitionsTakeTurns(t *testing.T) {
	p := partitioner{}.ForTopic("t")
	const partitions, records = 1000, 320
	seen := map[int]bool{}
	for range records {
		r := &kgo.Record{Partition: AnyPartition, Value: make([]byte, 1000)}
		seen[p.(*partitionerOfTopic).PartitionByBackup(r, partitions, &idle{partitions})] = true
	}
	if len(seen) < 15 {
		t.Errorf("%d records of 1 KB are in %d partitions, want about 20", records, len(seen))
	}
}

// A client that waits for each response gets a batch per record. Kafka's producer 4.4 then changes
// the partition after these numbers of records.
func TestBatchHeadersCount(t *testing.T) {
	// Records with a key or a partition go where they belong, and do not count.
	for size, run := range map[int]int{10: 211, 100: 97, 1000: 16} {
		p := partitioner{}.ForTopic("t").(*partitionerOfTopic)
		for i := range 3 * run {
			if (p.remaining <= 0) != (i%run == 0) {
				t.Fatalf("values of %d bytes: %d bytes remain at record %d, want runs of %d", size, p.remaining, i, run)
			}
			for _, r := range []*kgo.Record{
				{Partition: AnyPartition, Value: make([]byte, size)}, {Partition: 2}, {Partition: AnyPartition, Key: []byte("k")},
			} {
				first := p.PartitionByBackup(r, 4, &idle{4})
				p.OnNewBatch()
				if second := p.PartitionByBackup(r, 4, &idle{4}); first != second {
					t.Fatalf("a new batch moves a record from partition %d to %d", first, second)
				}
			}
		}
	}
}

// The Kafka client tells the partitioner about new batches.
func TestClientReportsBatches(t *testing.T) {
	var p *partitionerOfTopic
	producer, err := NewProducer([]kgo.Opt{kgo.SeedBrokers(brokertest.Start(t).Addr()), kgo.RecordPartitioner(observed{&p})})
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Client.Close()
	for range 3 {
		d := producer.Send(&kgo.Record{Topic: "t", Partition: AnyPartition, Value: make([]byte, 10)})
		if err := producer.Wait(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	}
	if counted := batchBytes - p.remaining; counted != 3*78 {
		t.Errorf("three batches of 78 bytes count as %d bytes", counted)
	}
}

// observed is a partitioner that exposes its state for the last topic.
type observed struct{ last **partitionerOfTopic }

func (o observed) ForTopic(topic string) kgo.TopicPartitioner {
	*o.last = partitioner{}.ForTopic(topic).(*partitionerOfTopic)
	return *o.last
}

// lines is a log whose lines a test can wait for.
type lines chan string

func (l lines) Write(line []byte) (int, error) { l <- string(line); return len(line), nil }

func TestLogsAnotherPartitioner(t *testing.T) {
	defer func(before time.Duration) { peek.SampleTime = before }(peek.SampleTime)
	peek.SampleTime = time.Minute // the machine may be busy
	b := brokertest.Start(t, brokertest.Set("num.partitions", "6"))
	reads := brokertest.Control(t, b).Inject(brokertest.Fault{Keys: []string{"Fetch", "ListOffsets"}, Count: true})
	p, err := NewProducer([]kgo.Opt{kgo.SeedBrokers(b.Addr())})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Client.Close()
	log, ctx := make(lines, 1), testwait.Context(t)
	p.Log = slog.New(slog.NewTextHandler(log, nil))
	for i, key := range bytes.Fields([]byte("a b c d e f g h new")) {
		r := &kgo.Record{Topic: "t", Key: key, Partition: keyed.CRC32(key, 6)}
		if i == 8 {
			r.Partition = AnyPartition
		}
		if err := p.Wait(ctx, p.Send(r)); err != nil {
			t.Fatal(err)
		}
	}
	select {
	case line := <-log:
		if !strings.Contains(line, "in topic t, whereas librdkafka's fits") {
			t.Error(line)
		}
	case <-ctx.Done():
		t.Error("the log has no warning")
	}
	if hits := reads.Hits(); hits > 0 {
		t.Errorf("the sample has fired a test's fault %d times", hits)
	}
}
