package client

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// ResetTarget says where a reset puts a group. The zero value is the start of each partition.
type ResetTarget struct {
	Offset int64     // math.MaxInt64 for the end
	Since  time.Time // the first record at or after this time
	By     *int64    // the difference to the committed offset
}

// OffsetChange is what a reset does in one partition.
type OffsetChange struct {
	TopicPartition
	Before int64 // -1 if the group has committed no offset
	After  int64 // -1 if there is no offset to shift
	// Start and End are the bounds of the log.
	Start, End int64
}

// PlanReset returns the changes in partitions, by topic. The new offsets are within the
// logs. It fails if the offsets of a partition are still unknown after wait.
func (c *Client) PlanReset(
	ctx context.Context, partitions []TopicPartition, committed map[TopicPartition]int64, to ResetTarget, wait time.Duration,
) ([]OffsetChange, error) {
	var changes []OffsetChange
	for topic, indexes := range byTopic(partitions) {
		topics, err := c.TopicMetadata(ctx, topic)
		if err := cmp.Or(err, topics[topic].Err); err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic, err)
		}
		bounds := c.NewReader(topics[topic], ReadUncommitted).Bounds(ctx, indexes, to.Since, wait)
		for _, index := range indexes {
			b, p := bounds[index], TopicPartition{topic, index}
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

// OffsetsOf returns the offsets at which a group of any type continues.
func (c *Client) OffsetsOf(ctx context.Context, g Group) (map[TopicPartition]int64, error) {
	offsets := map[TopicPartition]int64{}
	if g.IsShare() {
		all, err := c.ShareOffsets(ctx, g.ID)
		for p, o := range all {
			if o != nil {
				offsets[p] = o.Start
			}
		}
		return offsets, err
	}
	all, err := c.Committed(ctx, g.ID)
	for p, o := range all {
		offsets[p] = o.Offset
	}
	return offsets, err
}

// ResetOffsets sets the offsets of a group of any type. The group must have no members.
func (c *Client) ResetOffsets(ctx context.Context, g Group, offsets map[TopicPartition]int64) error {
	if g.IsShare() {
		return c.SetShareOffsets(ctx, g.ID, offsets)
	}
	return c.Commit(ctx, g.ID, offsets)
}
