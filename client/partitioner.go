package client

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/partitioner"
)

// SampleTime is how long FindPartitioner may delay a write. Tests on busy machines raise it.
var SampleTime = 2 * time.Second

const (
	sampledOffsets    = 500 // the last ones of a partition: older keys may predate added partitions
	sampledPartitions = 32  // of each leader
)

// FindPartitioner returns the partitioner that the topic's newest keys prove, so that a tombstone or an
// update reaches the partition of its key. Without proof, without Read on the topic, and after
// SampleTime, it returns Java's. It asks for the permission first, so the audit trail gets no denial.
func (r *Reader) FindPartitioner(ctx context.Context) partitioner.Kind {
	partitions := r.metadata().Numbers()
	if len(partitions) < 2 {
		return partitioner.Java
	}
	ctx, cancel := context.WithTimeout(ctx, SampleTime)
	defer cancel()
	if allowed, err := r.client.TopicOperations(ctx, r.name); err != nil || allowed.Lacks(kmsg.ACLOperationRead) {
		return partitioner.Java
	}
	sample, bounds := partitioner.NewSample(int32(len(partitions))), r.Bounds(ctx, partitions, time.Time{}, 0)
	partitions = slices.DeleteFunc(partitions, func(p int32) bool { return bounds[p].Start == bounds[p].End })
	for leader, led := range r.byLeader(partitions) {
		var spans []Span
		for _, p := range led[:min(len(led), sampledPartitions)] {
			from, end := max(bounds[p].Start, bounds[p].End-sampledOffsets), bounds[p].End
			spans = append(spans, Span{Partition: p, Begin: from, From: from, To: end, End: end})
		}
		chunks, _ := r.fetchOnce(ctx, leader, spans, false, 0)
		for _, c := range chunks { // one that has failed only makes the sample smaller
			for _, record := range c.Records {
				sample.Add(record.Key, c.Partition)
			}
		}
	}
	if ctx.Err() != nil {
		return partitioner.Java
	}
	return sample.Kind()
}
