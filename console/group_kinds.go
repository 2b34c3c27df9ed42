package console

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
)

// describeGroup returns the members of a group of any type, and the name of its assignor.
func (c *cluster) describeGroup(
	ctx context.Context, group client.Group,
) (members []client.GroupMember, assignor string, err error) {
	switch strings.ToLower(group.Type) {
	case "share":
		shareGroup, err := c.DescribeShareGroup(ctx, group.ID)
		if err != nil {
			return nil, "", err
		}
		for i := range shareGroup.Members {
			m := &shareGroup.Members[i]
			member := client.GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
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
func streamsMembers(g *kmsg.StreamsGroupDescribeResponseGroup) (members []client.GroupMember) {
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
		member := client.GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		for _, ds := range m.Assignment.ActiveTasks {
			for _, topic := range sources[ds.SubtopologyID] {
				member.Assigned = appendPartitions(member.Assigned, topic, ds.Partitions)
			}
		}
		members = append(members, member)
	}
	return members
}

func appendPartitions(all []client.TopicPartition, topic string, partitions []int32) []client.TopicPartition {
	for _, p := range partitions {
		all = append(all, client.TopicPartition{Topic: topic, Partition: p})
	}
	return all
}
