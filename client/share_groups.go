package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroup is a share group as its coordinator describes it.
type ShareGroup struct {
	*kmsg.ShareGroupDescribeResponseGroup
	Coordinator Node
}

// ShareOffset is the offset of the first record in a partition whose delivery to a share group is
// not complete. Lag is the number of records that are left to deliver, or -1.
type ShareOffset struct {
	Start, Lag int64
	Epoch      int32
}

// DescribeShareGroup describes a share group.
func (c *Client) DescribeShareGroup(ctx context.Context, id string) (*ShareGroup, error) {
	q := kmsg.NewPtrShareGroupDescribeRequest()
	q.GroupIDs = []string{id}
	resp, err := c.CallCoordinator(ctx, "describeShareGroups", q, func(r kmsg.Response) int16 {
		if groups := r.(*kmsg.ShareGroupDescribeResponse).Groups; len(groups) > 0 {
			return groups[0].ErrorCode
		}
		return 0
	})
	if err != nil {
		return nil, err
	}
	g := &resp.(*kmsg.ShareGroupDescribeResponse).Groups[0]
	if err := Failure(g.ErrorCode, g.ErrorMessage); err != nil {
		return nil, err
	}
	described, err := c.withCoordinator(ctx, &GroupDescription{ID: id})
	if err != nil {
		return nil, err
	}
	return &ShareGroup{g, described.Coordinator}, nil
}

// ShareOffsets returns the offsets of a share group by partition. The offset is nil for a partition
// from which no member has read yet.
func (c *Client) ShareOffsets(ctx context.Context, id string) (map[TopicPartition]*ShareOffset, error) {
	q := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	group := kmsg.NewDescribeShareGroupOffsetsRequestGroup()
	group.GroupID = id
	q.Groups = append(q.Groups, group)
	resp, err := c.CallCoordinator(ctx, "describeShareGroupOffsets", q, func(r kmsg.Response) int16 {
		if groups := r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups; len(groups) > 0 {
			return groups[0].ErrorCode
		}
		return 0
	})
	if err != nil {
		return nil, err
	}
	out := map[TopicPartition]*ShareOffset{}
	for _, responseGroup := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		if err := Failure(responseGroup.ErrorCode, responseGroup.ErrorMessage); err != nil {
			return nil, err
		}
		for _, t := range responseGroup.Topics {
			for _, p := range t.Partitions {
				switch partition := (TopicPartition{t.Topic, p.Partition}); {
				case p.ErrorCode != 0:
				case p.StartOffset < 0:
					out[partition] = nil
				default:
					out[partition] = &ShareOffset{p.StartOffset, p.Lag, p.LeaderEpoch}
				}
			}
		}
	}
	return out, nil
}

// SetShareOffsets sets the offsets at which a share group starts to read. The group must have no
// members.
func (c *Client) SetShareOffsets(ctx context.Context, id string, offsets map[TopicPartition]int64) error {
	q := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	q.GroupID = id
	for _, partition := range SortedPartitions(offsets) {
		if last := len(q.Topics) - 1; last < 0 || q.Topics[last].Topic != partition.Topic {
			topic := kmsg.NewAlterShareGroupOffsetsRequestTopic()
			topic.Topic = partition.Topic
			q.Topics = append(q.Topics, topic)
		}
		part := kmsg.NewAlterShareGroupOffsetsRequestTopicPartition()
		part.Partition = partition.Partition
		part.StartOffset = offsets[partition]
		requestTopic := &q.Topics[len(q.Topics)-1]
		requestTopic.Partitions = append(requestTopic.Partitions, part)
	}
	answer, err := c.CallCoordinator(ctx, "alterShareGroupOffsets", q, func(r kmsg.Response) int16 {
		return r.(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode
	})
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.AlterShareGroupOffsetsResponse)
	err = Failure(resp.ErrorCode, resp.ErrorMessage)
	for _, responseTopic := range resp.Topics {
		for _, topicPartition := range responseTopic.Partitions {
			if err == nil {
				err = Failure(topicPartition.ErrorCode, topicPartition.ErrorMessage)
			}
		}
	}
	return err
}

// DeleteShareOffsets deletes the offsets of a share group for some topics. The group must have no
// members. err is set if the whole request failed. failed has the errors of single topics.
func (c *Client) DeleteShareOffsets(
	ctx context.Context, id string, topics []string,
) (failed map[string]error, err error) {
	q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	q.GroupID = id
	for _, name := range topics {
		topic := kmsg.NewDeleteShareGroupOffsetsRequestTopic()
		topic.Topic = name
		q.Topics = append(q.Topics, topic)
	}
	answer, err := c.CallCoordinator(ctx, "deleteShareGroupOffsets", q, func(r kmsg.Response) int16 {
		return r.(*kmsg.DeleteShareGroupOffsetsResponse).ErrorCode
	})
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DeleteShareGroupOffsetsResponse)
	if err := Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, responseTopic := range resp.Topics {
		if err := Failure(responseTopic.ErrorCode, responseTopic.ErrorMessage); err != nil {
			failed[responseTopic.Topic] = err
		}
	}
	return failed, nil
}
