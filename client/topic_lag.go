package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/permits"
)

// TopicLag says how far the groups that read a topic have read it.
type TopicLag struct {
	Groups  int
	Lag     int64  // of the group that is furthest behind
	Last    string // the name of that group
	Unknown string // a group whose lag can be more than Lag, or ""
}

// GroupOffsets has the offsets that all groups of a cluster have committed.
type GroupOffsets struct {
	Failed int // number of groups whose offsets are not known
	groups []progress
}

// ReadGroupOffsets returns the offsets of all groups that the user may see.
func (c *Client) ReadGroupOffsets(ctx context.Context) (*GroupOffsets, error) {
	groups, err := c.ListGroups(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	listed := len(groups)
	groups = slices.DeleteFunc(groups, func(g Group) bool { return permits.LacksOnGroup(ctx, kmsg.ACLOperationDescribe, g.ID) })
	known := slices.DeleteFunc(c.readProgress(ctx, groups), func(g progress) bool { return g.offsetsErr != nil })
	return &GroupOffsets{listed - len(known), known}, nil
}

// TopicLags returns the lag of each topic in ends that groups read. ends must be newer than o.
func (o *GroupOffsets) TopicLags(starts, ends kadm.ListedOffsets) map[string]TopicLag {
	lags := map[string]TopicLag{}
	for i := range o.groups {
		name, l := o.groups[i].ID, o.groups[i].lag(starts, ends, nil)
		for _, topic := range l.Topics() {
			if ends[topic] == nil {
				continue
			}
			part, sum := l.OfTopic(topic), lags[topic]
			lag := part.Sum()
			if sum.Groups++; sum.Groups == 1 || lag > sum.Lag || lag == sum.Lag && name < sum.Last {
				sum.Lag, sum.Last = lag, name
			}
			if !part.IsExact() {
				sum.Unknown = max(sum.Unknown, name)
			}
			lags[topic] = sum
		}
	}
	return lags
}
