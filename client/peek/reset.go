package peek

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"weir/client"
	"weir/client/fetch"
)

// ResetTarget says where a reset puts a group. The zero value is the start of each partition.
type ResetTarget struct {
	Offset int64     // math.MaxInt64 for the end
	Since  time.Time // the first record at or after this time
	By     *int64    // the difference to the committed offset
}

// OffsetChange is what a reset does in one partition.
type OffsetChange struct {
	client.TopicPartition
	Before int64 // -1 if the group has committed no offset
	After  int64 // -1 if there is no offset to shift
	// Start and End are the bounds of the log.
	Start, End int64
}

// PlanReset returns the changes in partitions, by topic. The new offsets are within the
// logs. It fails if the offsets of a partition are still unknown after wait.
func PlanReset(
	ctx context.Context, c *client.Client, partitions []client.TopicPartition, committed map[client.TopicPartition]int64, to ResetTarget, wait time.Duration,
) ([]OffsetChange, error) {
	var changes []OffsetChange
	for topic, indexes := range client.ByTopic(partitions) {
		topics, err := c.TopicMetadata(ctx, topic)
		if err := cmp.Or(err, topics[topic].Err); err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic, err)
		}
		bounds := fetch.NewReader(c, topics[topic], fetch.ReadUncommitted).Bounds(ctx, indexes, to.Since, wait)
		for _, index := range indexes {
			b, p := bounds[index], client.TopicPartition{Topic: topic, Partition: index}
			if b.Err != nil {
				return nil, fmt.Errorf("partition %d of topic %s: %w", index, topic, b.Err)
			}
			change, wanted := OffsetChange{p, -1, -1, b.Start, b.End}, to.Offset
			before, ok := committed[p]
			if ok {
				change.Before = before
			}
			if to.By != nil {
				wanted = before + min(*to.By, b.End) // an overflow would mean the start
			}
			if ok || to.By == nil {
				change.After = min(max(wanted, b.Since), b.End)
			}
			changes = append(changes, change)
		}
	}
	return changes, nil
}
