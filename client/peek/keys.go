package peek

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/fetch"
	"weir/internal/report/partitioner"
	"weir/protocol/record"
)

// SampleTime is how long SampleKeys may delay a write. Tests on busy machines raise it.
var SampleTime = 2 * time.Second

// SampleKeys samples the topic's newest keys. Without Read on the topic, and after SampleTime, the sample
// is empty. It asks for the permission first, so the audit trail gets no denial.
// decompress is as in fetch.Reader, and can be nil.
func SampleKeys(
	ctx context.Context, c *client.Client, t kadm.TopicDetail, decompress func(record.Batch) ([]byte, error),
) *partitioner.Sample {
	r, partitions := fetch.NewReader(c, t, fetch.ReadUncommitted), t.Partitions.Numbers()
	r.Decompress = decompress
	n := int32(len(partitions))
	sample := partitioner.NewSample(n)
	if n < 2 {
		return sample
	}
	ctx, cancel := context.WithTimeout(ctx, SampleTime)
	defer cancel()
	if allowed, err := c.TopicOperations(ctx, t.Topic); err != nil || allowed.Lacks(kmsg.ACLOperationRead) {
		return sample
	}
	bounds := r.Bounds(ctx, partitions, time.Time{}, 0)
	partitions = slices.DeleteFunc(partitions, func(p int32) bool { return bounds[p].Start == bounds[p].End })
	unread := map[int32][]fetch.Span{} // by leader
	for _, p := range partitions {
		if leader := r.Leader(p); len(unread[leader]) < partitioner.SampledPartitions {
			from, end := max(bounds[p].Start, bounds[p].End-partitioner.SampledOffsets), bounds[p].End
			unread[leader] = append(unread[leader], fetch.Span{Partition: p, Begin: from, From: from, To: end, End: end})
		}
	}
	for len(unread) > 0 && sample.NeedsKeys() { // large records take several fetches
		for leader, spans := range unread {
			if unread[leader] = sampleOnce(ctx, r, leader, spans, sample); len(unread[leader]) == 0 {
				delete(unread, leader)
			}
		}
	}
	if ctx.Err() != nil {
		return partitioner.NewSample(n)
	}
	return sample
}

// SampleKeysAs is SampleKeys for a server that has only a Kafka client. It connects like that client,
// with its own client id, and skips large batches.
func SampleKeysAs(ctx context.Context, kafka *kgo.Client, topic string) *partitioner.Sample {
	const maxBatch = 2 << 20
	ctx, cancel := context.WithTimeout(ctx, SampleTime)
	defer cancel()
	c, err := client.Like(kafka, SampleTime, kgo.ClientID(partitioner.SampleClientID))
	if err != nil {
		return partitioner.NewSample(0)
	}
	defer c.Close()
	topics, _ := c.TopicMetadata(ctx, topic) // without partitions, the sample is empty
	return SampleKeys(ctx, c, topics[topic], fetch.DecompressWithin(maxBatch))
}

// sampleOnce adds the keys of one fetch to a sample, and returns the spans that are left. One that fails
// only makes the sample smaller.
func sampleOnce(ctx context.Context, r *fetch.Reader, leader int32, spans []fetch.Span, sample *partitioner.Sample) (left []fetch.Span) {
	hasAdvanced := false
	r.FetchEach(ctx, leader, spans, func(s fetch.Span, c fetch.Chunk) {
		for _, found := range c.Records {
			sample.Add(found.Key, c.Partition)
		}
		hasAdvanced = hasAdvanced || c.Next > s.From
		if s.Begin, s.From = c.Next, c.Next; c.Err == nil && s.From < s.To {
			left = append(left, s)
		}
	})
	if !hasAdvanced {
		return nil
	}
	return left
}
