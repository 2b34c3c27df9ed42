package client

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// membership has the members of a group, or why they are not known.
type membership struct {
	members  []GroupMember
	assignor string
	err      error
}

// memberships describes the groups that can have members, by name. A coordinator gets one request
// for all its classic groups, and one for all its consumer groups.
func (c *Client) memberships(ctx context.Context, groups []Group) map[string]membership {
	all := map[string]membership{}
	classic, consumer := kmsg.NewPtrDescribeGroupsRequest(), kmsg.NewPtrConsumerGroupDescribeRequest()
	var active []Group
	for _, g := range groups {
		if g.State == "Empty" || g.State == "Dead" {
			continue
		}
		active = append(active, g)
		switch strings.ToLower(g.Type) {
		case "", "classic":
			classic.Groups = append(classic.Groups, g.ID)
		case "consumer":
			consumer.Groups = append(consumer.Groups, g.ID)
		}
	}
	var shards []kgo.ResponseShard
	if len(classic.Groups) > 0 {
		shards = c.Client.RequestSharded(ctx, classic)
	}
	if len(consumer.Groups) > 0 {
		shards = append(shards, c.Client.RequestSharded(ctx, consumer)...)
	}
	add := func(code int16, d *GroupDescription) {
		if code == 0 {
			all[d.ID] = membership{members: d.Members, assignor: d.Assignor}
		}
	}
	for _, shard := range shards {
		switch resp := shard.Resp.(type) {
		case *kmsg.DescribeGroupsResponse:
			for i := range resp.Groups {
				add(resp.Groups[i].ErrorCode, classicGroup(&resp.Groups[i]))
			}
		case *kmsg.ConsumerGroupDescribeResponse:
			for i := range resp.Groups {
				add(resp.Groups[i].ErrorCode, consumerGroup(&resp.Groups[i]))
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.apiTimeout) // for all that are left, together
	defer cancel()
	for _, g := range active {
		if _, ok := all[g.ID]; !ok {
			var m membership
			m.members, m.assignor, m.err = c.describeMembers(ctx, g)
			all[g.ID] = m
		}
	}
	return all
}

// describeMembers returns the members of a group of any type, and the name of its assignor.
func (c *Client) describeMembers(
	ctx context.Context, group Group,
) (members []GroupMember, assignor string, err error) {
	switch strings.ToLower(group.Type) {
	case "share":
		shareGroup, err := c.DescribeShareGroup(ctx, group.ID)
		if err != nil {
			return nil, "", err
		}
		for i := range shareGroup.Members {
			m := &shareGroup.Members[i]
			member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, t := range m.Assignment.TopicPartitions {
				member.Assigned = appendPartitions(member.Assigned, t.Topic, t.Partitions)
			}
			members = append(members, member)
		}
		return members, shareGroup.Assignor, nil
	case "streams":
		streamsGroup, err := c.DescribeStreamsGroup(ctx, group.ID, false)
		if err != nil {
			return nil, "", err
		}
		return streamsMembers(streamsGroup.StreamsGroupDescribeResponseGroup), "", nil
	}
	d, err := c.DescribeGroup(ctx, group.ID)
	if err != nil {
		return nil, "", err
	}
	return d.Members, d.Assignor, nil
}

// streamsMembers returns the members of a streams group. An active task reads its partition of all
// source topics of its subtopology.
func streamsMembers(g *kmsg.StreamsGroupDescribeResponseGroup) (members []GroupMember) {
	sources := map[string][]string{}
	if g.Topology != nil {
		for i := range g.Topology.Subtopologies {
			s := &g.Topology.Subtopologies[i]
			topics := slices.Clone(s.SourceTopics)
			for _, info := range s.RepartitionSourceTopics {
				topics = append(topics, info.Topic)
			}
			sources[s.SubtopologyID] = topics
		}
	}
	for i := range g.Members {
		m := &g.Members[i]
		member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		for _, ds := range m.Assignment.ActiveTasks {
			for _, topic := range sources[ds.SubtopologyID] {
				member.Assigned = appendPartitions(member.Assigned, topic, ds.Partitions)
			}
		}
		members = append(members, member)
	}
	return members
}

func appendPartitions(all []TopicPartition, topic string, partitions []int32) []TopicPartition {
	for _, p := range partitions {
		all = append(all, TopicPartition{Topic: topic, Partition: p})
	}
	return all
}
