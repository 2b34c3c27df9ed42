package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/permits"
)

// TopicLag says how far the groups that have committed offsets of a topic have read it.
type TopicLag struct {
	Groups int
	Lag    int64  // of the group that is furthest behind
	Last   string // the name of that group
}

// GroupOffsets has the offsets that all groups of a cluster have committed.
type GroupOffsets struct {
	Failed int // number of groups whose offsets are not known

	committed []kmsg.OffsetFetchResponseGroup
	shared    map[string]map[TopicPartition]*ShareOffset
	members   map[string]membership
}

// parallelShareGroups limits the requests that are sent at the same time, one for each share group.
const parallelShareGroups = 8

// ReadGroupOffsets returns the offsets of all groups that the user may see. A coordinator gets one
// request for all its groups, except for share groups.
func (c *Client) ReadGroupOffsets(ctx context.Context) (*GroupOffsets, error) {
	groups, err := c.ListGroups(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	listed := len(groups)
	groups = slices.DeleteFunc(groups, func(g Group) bool { return permits.LacksOnGroup(ctx, kmsg.ACLOperationDescribe, g.ID) })
	offsets := &GroupOffsets{shared: map[string]map[TopicPartition]*ShareOffset{},
		members: c.memberships(ctx, groups), Failed: listed - len(groups)}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	var reading sync.WaitGroup
	var mu sync.Mutex
	slots := make(chan struct{}, parallelShareGroups)
	for _, g := range groups {
		if !g.IsShare() {
			group := kmsg.NewOffsetFetchRequestGroup()
			group.Group = g.ID
			fetch.Groups = append(fetch.Groups, group)
			continue
		}
		slots <- struct{}{}
		reading.Go(func() {
			found, err := c.ShareOffsets(ctx, g.ID)
			<-slots
			mu.Lock()
			defer mu.Unlock()
			offsets.shared[g.ID] = found
			if err != nil {
				offsets.Failed++
			}
		})
	}
	reading.Wait()
	if len(fetch.Groups) > 0 {
		offsets.addCommitted(c.Client.RequestSharded(ctx, fetch))
	}
	return offsets, nil
}

// addCommitted adds the responses of the coordinators.
func (o *GroupOffsets) addCommitted(coordinators []kgo.ResponseShard) {
	for _, shard := range coordinators {
		resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse)
		if shard.Err != nil || !ok || resp.ErrorCode != 0 {
			o.Failed += len(shard.Req.(*kmsg.OffsetFetchRequest).Groups)
			continue
		}
		for _, g := range resp.Groups {
			if g.ErrorCode != 0 {
				o.Failed++
				continue
			}
			o.committed = append(o.committed, g)
		}
	}
}

// Uncommitted returns, by topic, a group that reads a partition with records and has not committed
// an offset for it. The lag of such a topic can be more than TopicLags says.
func (o *GroupOffsets) Uncommitted(ends kadm.ListedOffsets) map[string]string {
	type commit struct {
		group string
		TopicPartition
	}
	commits := map[commit]bool{}
	for _, g := range o.committed {
		if len(o.members[g.Group].members) == 0 {
			continue
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				commits[commit{g.Group, TopicPartition{t.Topic, p.Partition}}] = p.Offset >= 0
			}
		}
	}
	groups := map[string]string{}
	for _, group := range slices.Sorted(maps.Keys(o.members)) {
		for _, m := range o.members[group].members {
			for _, p := range m.Assigned {
				if !commits[commit{group, p}] && o.shared[group][p] == nil && ends[p.Topic][p.Partition].Offset > 0 {
					groups[p.Topic] = group
				}
			}
		}
	}
	return groups
}

// TopicLags returns the lag of each topic that groups have read, if its partitions end at ends. It
// leaves out partitions whose end is not known.
func (o *GroupOffsets) TopicLags(ends kadm.ListedOffsets) map[string]TopicLag {
	lags := map[string]TopicLag{}
	add := func(topic, group string, lag int64) {
		sum := lags[topic]
		if sum.Groups++; sum.Groups == 1 || lag > sum.Lag || lag == sum.Lag && group < sum.Last {
			sum.Lag = lag
			sum.Last = group
		}
		lags[topic] = sum
	}
	for _, g := range o.committed {
		for i := range g.Topics {
			t := &g.Topics[i]
			known := ends[t.Topic]
			lag, reads := int64(0), false
			for _, at := range t.Partitions {
				if end, ok := known[at.Partition]; ok && end.Err == nil && at.ErrorCode == 0 && at.Offset >= 0 {
					reads = true
					lag += max(0, end.Offset-at.Offset)
				}
			}
			if reads {
				add(t.Topic, g.Group, lag)
			}
		}
	}
	for _, group := range slices.Sorted(maps.Keys(o.shared)) {
		byTopic := map[string]int64{}
		for p, offset := range o.shared[group] {
			if end, ok := ends.Lookup(p.Topic, p.Partition); ok && end.Err == nil && offset != nil {
				byTopic[p.Topic] += offset.lagTo(end.Offset)
			}
		}
		for topic, lag := range byTopic {
			add(topic, group, lag)
		}
	}
	return lags
}
