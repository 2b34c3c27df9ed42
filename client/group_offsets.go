package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Committed returns the committed offsets of a group.
func (c *Client) Committed(ctx context.Context, group string) (map[TopicPartition]Offset, error) {
	all, err := c.CommittedByGroup(ctx, []string{group})
	return all[group], err
}

// CommittedByGroup is Committed for several groups. They share their requests, and it fails if one of
// them does.
func (c *Client) CommittedByGroup(ctx context.Context, groups []string) (map[string]map[TopicPartition]Offset, error) {
	all := map[string]map[TopicPartition]Offset{}
	err := c.callAdmin(ctx, "listConsumerGroupOffsets", func(ctx context.Context, admin *kadm.Client) (err error) {
		fetched := admin.FetchManyOffsets(ctx, groups...)
		for _, group := range groups {
			offsets := map[TopicPartition]Offset{}
			all[group], err = offsets, cmp.Or(err, fetched[group].Err)
			fetched[group].Fetched.Each(func(o kadm.OffsetResponse) {
				if o.Err == nil && o.At >= 0 {
					offsets[TopicPartition{o.Topic, o.Partition}] = Offset{o.At, o.LeaderEpoch, nil}
				} else if errors.Is(o.Err, kerr.TopicAuthorizationFailed) {
					err = cmp.Or(err, o.Err)
				}
			})
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// Commit commits offsets for a group without members.
func (c *Client) Commit(ctx context.Context, group string, offsets map[TopicPartition]int64) error {
	all := kadm.Offsets{}
	for p, offset := range offsets {
		all.AddOffset(p.Topic, p.Partition, offset, -1)
	}
	return c.callAdmin(ctx, "alterConsumerGroupOffsets", func(ctx context.Context, admin *kadm.Client) error {
		done, err := admin.CommitOffsets(ctx, group, all)
		if err != nil {
			return err
		}
		return done.Error()
	})
}

// DeleteGroup deletes a group.
func (c *Client) DeleteGroup(ctx context.Context, group string) error {
	return c.callAdmin(ctx, "deleteConsumerGroups", func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteGroup(ctx, group)
		return err
	})
}

// DeleteOffsets deletes committed offsets. err is set if the whole request failed. failed has the
// errors of single partitions.
func (c *Client) DeleteOffsets(
	ctx context.Context, group string, partitions []TopicPartition,
) (failed map[TopicPartition]error, err error) {
	set := kadm.TopicsSet{}
	for _, p := range partitions {
		set.Add(p.Topic, p.Partition)
	}
	var done kadm.DeleteOffsetsResponses
	err = c.callAdmin(ctx, "deleteConsumerGroupOffsets", func(ctx context.Context, admin *kadm.Client) (err error) {
		done, err = admin.DeleteOffsets(ctx, group, set)
		return err
	})
	if err != nil {
		return nil, err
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
		member.MemberID, member.Reason = m.ID, new("member was removed by an admin") // as in Java; a proxy can tell it from leaving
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
	if err == nil && subscribed(lags[0].Members)[topic] {
		return Failure(int16(protocol.GroupSubscribedToTopic), nil)
	}
	return err
}
