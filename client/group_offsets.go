package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// awaitCoordinator repeats a request to the coordinator of a group until the coordinator is ready,
// or ctx ends. The first request for any group makes Kafka create the topic of the coordinators,
// which takes seconds.
func awaitCoordinator(ctx context.Context, request func() error) error {
	for {
		err := request()
		if k, ok := errors.AsType[*kerr.Error](err); !ok || !moved(protocol.Code(k.Code)) {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// Committed returns the committed offsets of a group.
func (c *Client) Committed(ctx context.Context, group string) (map[TopicPartition]Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	var all kadm.OffsetResponses
	err := awaitCoordinator(ctx, func() (err error) {
		all, err = kadm.NewClient(c.Client).FetchOffsets(ctx, group)
		return err
	})
	if err != nil {
		return nil, unavailable("listConsumerGroupOffsets", err)
	}
	out := map[TopicPartition]Offset{}
	all.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At >= 0 {
			out[TopicPartition{o.Topic, o.Partition}] = Offset{o.At, o.LeaderEpoch, nil}
		}
	})
	return out, nil
}

// Commit commits offsets for a group without members.
func (c *Client) Commit(ctx context.Context, group string, offsets map[TopicPartition]int64) error {
	ctx, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	all := kadm.Offsets{}
	for p, offset := range offsets {
		all.AddOffset(p.Topic, p.Partition, offset, -1)
	}
	err := awaitCoordinator(ctx, func() error {
		done, err := kadm.NewClient(c.Client).CommitOffsets(ctx, group, all)
		if err != nil {
			return err
		}
		return done.Error()
	})
	if err != nil {
		return unavailable("alterConsumerGroupOffsets", err)
	}
	return nil
}

// DeleteGroup deletes a group.
func (c *Client) DeleteGroup(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	if _, err := kadm.NewClient(c.Client).DeleteGroup(ctx, group); err != nil {
		return unavailable("deleteConsumerGroups", err)
	}
	return nil
}

// DeleteOffsets deletes committed offsets. err is set if the whole request failed. failed has the
// errors of single partitions.
func (c *Client) DeleteOffsets(
	ctx context.Context, group string, partitions []TopicPartition,
) (failed map[TopicPartition]error, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	set := kadm.TopicsSet{}
	for _, p := range partitions {
		set.Add(p.Topic, p.Partition)
	}
	done, err := kadm.NewClient(c.Client).DeleteOffsets(ctx, group, set)
	if err != nil {
		return nil, unavailable("deleteConsumerGroupOffsets", err)
	}
	failed = map[TopicPartition]error{}
	for _, p := range partitions {
		if e, ok := done.Lookup(p.Topic, p.Partition); !ok {
			failed[p] = Failure(int16(protocol.UnknownTopicOrPartition), nil)
		} else if e != nil {
			failed[p] = unavailable("deleteConsumerGroupOffsets", e)
		}
	}
	return failed, nil
}

// RemoveMembers removes members from a group.
func (c *Client) RemoveMembers(ctx context.Context, group string, members []GroupMember) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = group
	for _, m := range members {
		member := kmsg.NewLeaveGroupRequestMember()
		member.MemberID = m.ID
		if m.InstanceID != "" {
			member.MemberID, member.InstanceID = "", &m.InstanceID
		}
		req.Members = append(req.Members, member)
	}
	answer, err := c.CallCoordinator(ctx, "leaveGroup", req, func(response kmsg.Response) int16 {
		return response.(*kmsg.LeaveGroupResponse).ErrorCode
	})
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.LeaveGroupResponse)
	if err := Failure(resp.ErrorCode, nil); err != nil {
		return err
	}
	for _, m := range resp.Members {
		if err := Failure(m.ErrorCode, nil); err != nil {
			return err
		}
	}
	return nil
}

// DeleteTopicOffsets deletes a consumer or share group's offsets for one topic, and returns their
// number. It fails if there are none. A dry run does not check permissions.
func (c *Client) DeleteTopicOffsets(ctx context.Context, g Group, topic string, dryRun bool) (int, error) {
	partitions, err := c.committedPartitions(ctx, g)
	partitions = slices.DeleteFunc(partitions, func(p TopicPartition) bool { return p.Topic != topic })
	switch {
	case err != nil:
		return 0, err
	case len(partitions) == 0:
		return 0, errors.New("the group has no offsets for this topic")
	case dryRun:
		return len(partitions), c.checkUnsubscribed(ctx, g, topic)
	case g.IsShare():
		failed, err := c.DeleteShareOffsets(ctx, g.ID, []string{topic})
		return len(partitions), cmp.Or(err, failed[topic])
	}
	failed, err := c.DeleteOffsets(ctx, g.ID, partitions)
	for _, p := range partitions {
		err = cmp.Or(err, failed[p])
	}
	return len(partitions), err
}

func (c *Client) committedPartitions(ctx context.Context, g Group) ([]TopicPartition, error) {
	if g.IsShare() {
		offsets, err := c.ShareOffsets(ctx, g.ID)
		return SortedPartitions(offsets), err
	}
	offsets, err := c.Committed(ctx, g.ID)
	return SortedPartitions(offsets), err
}

// checkUnsubscribed returns the error with which a coordinator protects offsets that members use.
func (c *Client) checkUnsubscribed(ctx context.Context, g Group, topic string) error {
	if g.IsShare() && g.State != "Empty" {
		return Failure(int16(protocol.NonEmptyGroup), nil)
	}
	lags, err := c.GroupLags(ctx, []Group{g})
	if err == nil && lags[0].subscribed()[topic] {
		return Failure(int16(protocol.GroupSubscribedToTopic), nil)
	}
	return err
}
