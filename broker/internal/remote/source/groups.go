package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Group is a group with its committed offsets.
type Group struct {
	ID      string
	Offsets []Committed
}

// Committed is an offset that a group has committed.
type Committed struct {
	TopicPartition
	Offset      int64
	LeaderEpoch int32 // of the record before the offset; -1 if the group has not said
	Metadata    string
}

// Groups returns all groups that have committed offsets and that the user may describe, ordered by
// id. It leaves out share groups, whose offsets are not committed.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	var found map[string]*Group
	isCurrent := len(c.brokerIDs()) > 0
	err := c.retry(ctx, func() (done bool, err error) {
		// The groups of a broker that has stopped are now at other brokers.
		if !isCurrent {
			if err := c.RefreshTopics(ctx, nil); err != nil {
				return false, err
			}
		}
		isCurrent = false
		found, err = c.readGroups(ctx)
		return err == nil, err
	})
	groups := make([]Group, 0, len(found))
	for _, id := range slices.Sorted(maps.Keys(found)) {
		groups = append(groups, *found[id])
	}
	return groups, err
}

// readGroups reads the groups of all brokers. Each broker lists those that it coordinates, so it
// has their offsets, too.
func (c *Client) readGroups(ctx context.Context) (map[string]*Group, error) {
	found := map[string]*Group{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	var all error
	for _, broker := range c.brokerIDs() {
		wg.Go(func() {
			err := c.readGroupsOf(ctx, broker, func(g *Group) {
				mu.Lock()
				defer mu.Unlock()
				found[g.ID] = g
			})
			mu.Lock()
			defer mu.Unlock()
			all = errors.Join(all, err)
		})
	}
	wg.Wait()
	return found, all
}

// readGroupsOf calls add for each group of a broker that has committed offsets.
func (c *Client) readGroupsOf(ctx context.Context, broker int32, add func(group *Group)) error {
	resp, err := c.request(ctx, broker, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return err
	}
	r := resp.(*kmsg.ListGroupsResponse)
	if code := protocol.Code(r.ErrorCode); code != protocol.None {
		return fmt.Errorf("groups of broker %d: %w", broker, code)
	}
	var ids []string
	for i := range r.Groups {
		responseGroup := &r.Groups[i]
		if !strings.EqualFold(responseGroup.GroupType, "share") && responseGroup.ProtocolType != "share" {
			ids = append(ids, responseGroup.Group)
		}
	}
	version, err := c.version(ctx, broker, int16(kmsg.OffsetFetch))
	if err != nil {
		return err
	}
	if version < severalGroups {
		return c.readOffsetsOfEach(ctx, broker, ids, add)
	}
	for some := range slices.Chunk(ids, maxGroups) {
		if err := c.readOffsets(ctx, broker, some, add); err != nil {
			return err
		}
	}
	return nil
}

const (
	severalGroups = 8   // the first version of OffsetFetch for several groups
	maxGroups     = 200 // in a request
	atOnce        = 32  // requests for a single group
)

// readOffsetsOfEach reads the offsets of groups with a request for each.
func (c *Client) readOffsetsOfEach(
	ctx context.Context, broker int32, ids []string, add func(g *Group),
) error {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var all error
	slots := make(chan struct{}, atOnce)
	for _, id := range ids {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := c.readOffsets(ctx, broker, []string{id}, add); err != nil {
				mu.Lock()
				defer mu.Unlock()
				all = err
			}
		})
	}
	wg.Wait()
	return all
}

// readOffsets calls add for each group that has committed offsets.
func (c *Client) readOffsets(
	ctx context.Context, broker int32, ids []string, add func(group *Group),
) error {
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Group = ids[0]
	for _, id := range ids {
		requestGroup := kmsg.NewOffsetFetchRequestGroup()
		requestGroup.Group = id
		q.Groups = append(q.Groups, requestGroup)
	}
	resp, err := c.request(ctx, broker, q)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.OffsetFetchResponse)
	if r.Version < severalGroups {
		return addGroup(groupOfOldResponse(ids[0], r), add)
	}
	for i := range r.Groups {
		if err := addGroup(&r.Groups[i], add); err != nil {
			return err
		}
	}
	return nil
}

// groupOfOldResponse returns the group of a response from before Kafka 3.0.
func groupOfOldResponse(id string, r *kmsg.OffsetFetchResponse) *kmsg.OffsetFetchResponseGroup {
	g := &kmsg.OffsetFetchResponseGroup{Group: id, ErrorCode: r.ErrorCode}
	for i := range r.Topics {
		t := kmsg.OffsetFetchResponseGroupTopic{Topic: r.Topics[i].Topic}
		for _, p := range r.Topics[i].Partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition:   p.Partition,
				Offset:      p.Offset,
				LeaderEpoch: p.LeaderEpoch,
				Metadata:    p.Metadata,
				ErrorCode:   p.ErrorCode,
			})
		}
		g.Topics = append(g.Topics, t)
	}
	return g
}

// addGroup calls add if the group has committed offsets.
func addGroup(r *kmsg.OffsetFetchResponseGroup, add func(g *Group)) error {
	switch code := protocol.Code(r.ErrorCode); code {
	case protocol.None:
	// The group was deleted in the meantime, or the user may list it, but not describe it.
	case protocol.GroupIDNotFound, protocol.GroupAuthorizationFailed:
		return nil
	default:
		return fmt.Errorf("offsets of group %s: %w", r.Group, code)
	}
	g := &Group{ID: r.Group}
	for i := range r.Topics {
		topic := &r.Topics[i]
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 || p.Offset < 0 {
				continue
			}
			o := Committed{
				TopicPartition: TopicPartition{topic.Topic, p.Partition},
				Offset:         p.Offset,
				LeaderEpoch:    p.LeaderEpoch,
			}
			if p.Metadata != nil {
				o.Metadata = *p.Metadata
			}
			g.Offsets = append(g.Offsets, o)
		}
	}
	if len(g.Offsets) > 0 {
		add(g)
	}
	return nil
}
