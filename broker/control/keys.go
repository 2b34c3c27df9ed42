package control

import (
	"context"
	"slices"

	"weir/internal/net/httpmemory"
	"weir/internal/report/partitioner"
	"weir/protocol/record"
)

// sampledBytes limits what is read of a partition for a sample, which every write with a key takes.
const sampledBytes = 64 << 10

// PartitionerWarnings reports that a topic's newest keys contradict the partitioner that is about to place
// records. Partitions that cannot be read only make the sample smaller.
func (c *Control) PartitionerWarnings(ctx context.Context, topic string, by Partitioner, records []NewRecord) []string {
	kind, err := partitioner.Parse(string(by))
	if err != nil || !slices.ContainsFunc(records, func(r NewRecord) bool { return r.Key != nil && r.Partition == nil }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	v, err := newView(ctx, c)
	if err != nil || v.Topic(topic) == nil || len(v.Topic(topic).Partitions) < 2 {
		return nil
	}
	partitions := int32(len(v.Topic(topic).Partitions))
	sample := partitioner.NewSample(partitions)
	for p, sampled := int32(0), 0; p < partitions && sampled < partitioner.SampledPartitions; p++ {
		if v.sampleKeys(ctx, topic, p, sample) {
			sampled++
		}
	}
	if text := sample.Warning(kind, topic); text != "" {
		return []string{text + ". Specify the producers' partitioner, or each record's partition"}
	}
	return nil
}

// sampleKeys adds the newest keys of a partition, and reports whether it has records.
func (v view) sampleKeys(ctx context.Context, topic string, partition int32, sample *partitioner.Sample) bool {
	end, err := v.listOffset(ctx, topic, partition, latest, false)
	if err != nil || end == 0 {
		return false
	}
	start, err := v.listOffset(ctx, topic, partition, earliest, false)
	if err != nil {
		return false
	}
	s, size := scan{topic: topic, partition: partition, next: max(start, end-partitioner.SampledOffsets), end: end}, 0
	_ = v.scan(ctx, &s, int32(httpmemory.Scale(sampledBytes)), func(r *record.Record) bool { // see PartitionerWarnings
		sample.Add(r.Key, partition)
		size += len(r.Key) + len(r.Value)
		return size < sampledBytes
	})
	return start < end
}
