package client

import (
	"context"
)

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
