package client

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/partitioner"
	"weir/protocol/record"
)

// SampleTime is how long FindPartitioner may delay a write. Tests on busy machines raise it.
var SampleTime = 2 * time.Second

// FindPartitioner returns the partitioner that the topic's newest keys prove, so that a tombstone or an
// update reaches the partition of its key. Without proof, it returns Java's.
func (r *Reader) FindPartitioner(ctx context.Context) partitioner.Kind {
	return r.SampleKeys(ctx).Kind()
}

// SampleKeys samples the topic's newest keys. Without Read on the topic, and after SampleTime, the sample
// is empty. It asks for the permission first, so the audit trail gets no denial.
func (r *Reader) SampleKeys(ctx context.Context) *partitioner.Sample {
	partitions := r.metadata().Numbers()
	n := int32(len(partitions))
	sample := partitioner.NewSample(n)
	if n < 2 {
		return sample
	}
	ctx, cancel := context.WithTimeout(ctx, SampleTime)
	defer cancel()
	if allowed, err := r.client.TopicOperations(ctx, r.name); err != nil || allowed.Lacks(kmsg.ACLOperationRead) {
		return sample
	}
	bounds := r.Bounds(ctx, partitions, time.Time{}, 0)
	partitions = slices.DeleteFunc(partitions, func(p int32) bool { return bounds[p].Start == bounds[p].End })
	unread := map[int32][]Span{} // by leader
	for leader, led := range r.byLeader(partitions) {
		for _, p := range led[:min(len(led), partitioner.SampledPartitions)] {
			from, end := max(bounds[p].Start, bounds[p].End-partitioner.SampledOffsets), bounds[p].End
			unread[leader] = append(unread[leader], Span{Partition: p, Begin: from, From: from, To: end, End: end})
		}
	}
	for len(unread) > 0 && sample.NeedsKeys() { // large records take several fetches
		for leader, spans := range unread {
			if unread[leader] = r.sampleOnce(ctx, leader, spans, sample); len(unread[leader]) == 0 {
				delete(unread, leader)
			}
		}
	}
	if ctx.Err() != nil {
		return partitioner.NewSample(n)
	}
	return sample
}

// SampleKeys is Reader.SampleKeys for a server that has only a Kafka client. It connects like that client,
// with its own client id, and skips large batches.
func SampleKeys(ctx context.Context, kafka *kgo.Client, topic string) *partitioner.Sample {
	ctx, cancel := context.WithTimeout(ctx, SampleTime)
	defer cancel()
	own, err := kgo.NewClient(append(slices.Clone(kafka.Opts()), kgo.ClientID(partitioner.SampleClientID))...)
	if err != nil {
		return partitioner.NewSample(0)
	}
	defer own.Close()
	c := &Client{caller: caller{Client: own, apiTimeout: SampleTime}}
	topics, _ := c.TopicMetadata(ctx, topic) // without partitions, the sample is empty
	r := c.NewReader(topics[topic], ReadUncommitted)
	r.Decompressor = smallBatches{}
	return r.SampleKeys(ctx)
}

type smallBatches struct{}

// Decompress implements kgo.Decompressor.
func (smallBatches) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	return record.Codec(codec).Decompress(nil, src, decodedBytes)
}

// sampleOnce adds the keys of one fetch to a sample, and returns the spans that are left. One that fails
// only makes the sample smaller.
func (r *Reader) sampleOnce(ctx context.Context, leader int32, spans []Span, sample *partitioner.Sample) (left []Span) {
	chunks, _ := r.fetchOnce(ctx, leader, spans, false, 0)
	hasAdvanced := false
	for i, c := range chunks {
		for _, found := range c.Records {
			sample.Add(found.Key, c.Partition)
		}
		s := spans[i]
		hasAdvanced = hasAdvanced || c.Next > s.From
		if s.Begin, s.From = c.Next, c.Next; c.Err == nil && s.From < s.To {
			left = append(left, s)
		}
	}
	if !hasAdvanced {
		return nil
	}
	return left
}
