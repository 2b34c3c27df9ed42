package client

import (
	"bytes"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
)

// Responses of all sizes share a connection, and only the large ones are recycled.
func TestRecycleFetches(t *testing.T) {
	t.Parallel()
	c, err := New(Properties{"bootstrap.servers": brokertest.Start(t).Addr()}, "test", io.Discard, RecycleFetches(),
		kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx := testwait.Context(t)
	for offset, size := range []int{10, minRecycled, 5000, 900_000, minRecycled, 0} {
		value := bytes.Repeat([]byte{byte(offset)}, size)
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		topics, err := kadm.NewClient(c.Client).ListTopics(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = int64(offset), 1
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, recycled, err := c.RequestOnce(ctx, topics["t"].Partitions[0].Leader, req)
		if err != nil {
			t.Fatal(err)
		}
		f := resp.(*kmsg.FetchResponse)
		b := record.Batch(f.Topics[0].Partitions[0].RecordBatches)
		if !b.CheckCRC() || !bytes.Contains(b, value) || f.SessionID != 0 || (recycled != nil) != (size >= minRecycled) {
			t.Errorf("a value of %d bytes: got %d bytes in session %d; recycled: %t", size, len(b), f.SessionID, recycled != nil)
		}
		recycled.Release()
	}
}
