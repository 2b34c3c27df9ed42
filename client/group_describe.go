package client

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// GroupDescription is a consumer group with its members. Only groups of the consumer protocol
// (KIP-848) have epochs.
type GroupDescription struct {
	ID, State, Assignor string
	Coordinator         Node
	Members             []GroupMember
	Epoch, TargetEpoch  *int32
}

// GroupMember is a member of a group. The fields after Assigned are nil for classic members.
type GroupMember struct {
	ID, InstanceID, ClientID, Host string
	Rack                           *string
	Assigned                       []TopicPartition

	Target   []TopicPartition
	Epoch    *int32
	Upgraded *bool

	subscribed []string // by name, if known
}

// String returns the member as Java prints it.
func (m GroupMember) String() string {
	instance := "null"
	rack := "null"
	target := "Optional.empty"
	epoch := "null"
	upgraded := "null"
	if m.InstanceID != "" {
		instance = m.InstanceID
	}
	if m.Rack != nil {
		rack = *m.Rack
	}
	if m.Epoch != nil {
		target = "Optional[" + assigned(m.Target) + "]"
		epoch = itoa(*m.Epoch)
	}
	if m.Upgraded != nil {
		upgraded = strconv.FormatBool(*m.Upgraded)
	}
	return "(memberId=" + m.ID + ", groupInstanceId=" + instance + ", rackId=" + rack + ", clientId=" + m.ClientID +
		", host=" + m.Host +
		", assignment=" + assigned(m.Assigned) + ", targetAssignment=" + target + ", memberEpoch=" + epoch +
		", upgraded=" + upgraded + ")"
}

func assigned(partitions []TopicPartition) string {
	partitions = slices.Clone(partitions)
	HashOrderFunc(partitions, 0, TopicPartition.HashCode)
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = p.String()
	}
	return "(topicPartitions=" + strings.Join(names, ",") + ")"
}

// DescribeGroup describes a consumer group of either protocol. If the group does not exist, it
// returns the error of the newer protocol, as in Kafka.
func (c *Client) DescribeGroup(ctx context.Context, id string) (*GroupDescription, error) {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{id}
	answer, err := c.CallCoordinator(ctx, "describeConsumerGroups", req, func(r kmsg.Response) int16 {
		if groups := r.(*kmsg.ConsumerGroupDescribeResponse).Groups; len(groups) > 0 {
			return groups[0].ErrorCode
		}
		return 0
	})
	if err == nil {
		for _, g := range answer.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			if err = Failure(g.ErrorCode, g.ErrorMessage); err == nil {
				return c.withCoordinator(ctx, consumerGroup(&g))
			}
		}
	}
	if !Is(err, protocol.GroupIDNotFound) && !Is(err, protocol.UnsupportedVersion) {
		return nil, err
	}
	group, old := c.describeClassic(ctx, id)
	if Is(old, protocol.GroupIDNotFound) && Is(err, protocol.GroupIDNotFound) {
		return nil, err
	}
	if old != nil {
		return nil, old
	}
	return c.withCoordinator(ctx, group)
}

func consumerGroup(group *kmsg.ConsumerGroupDescribeResponseGroup) *GroupDescription {
	d := &GroupDescription{ID: group.Group, State: group.State, Assignor: group.AssignorName, Epoch: &group.Epoch,
		TargetEpoch: &group.AssignmentEpoch}
	for i := range group.Members {
		m := &group.Members[i]
		member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Rack: m.RackID,
			Epoch: &m.MemberEpoch, subscribed: m.SubscribedTopics}
		if m.InstanceID != nil {
			member.InstanceID = *m.InstanceID
		}
		for _, t := range m.Assignment.TopicPartitions {
			for _, p := range t.Partitions {
				member.Assigned = append(member.Assigned, TopicPartition{t.Topic, p})
			}
		}
		for _, t := range m.TargetAssignment.TopicPartitions {
			for _, p := range t.Partitions {
				member.Target = append(member.Target, TopicPartition{t.Topic, p})
			}
		}
		if m.MemberType >= 0 {
			upgraded := m.MemberType == 1
			member.Upgraded = &upgraded
		}
		d.Members = append(d.Members, member)
	}
	return d
}

func (c *Client) describeClassic(ctx context.Context, id string) (*GroupDescription, error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{id}
	answer, err := c.CallCoordinator(ctx, "describeConsumerGroups", req, func(response kmsg.Response) int16 {
		if groups := response.(*kmsg.DescribeGroupsResponse).Groups; len(groups) > 0 {
			return groups[0].ErrorCode
		}
		return 0
	})
	if err != nil {
		return nil, err
	}
	groups := answer.(*kmsg.DescribeGroupsResponse).Groups
	if len(groups) == 0 {
		return nil, Failure(int16(protocol.GroupIDNotFound), nil)
	}
	g := &groups[0]
	if err := Failure(g.ErrorCode, g.ErrorMessage); err != nil {
		return nil, err
	}
	if g.ProtocolType != "" && g.ProtocolType != "consumer" {
		return nil, &Exception{Class: illegalArgument, Message: "GroupId " + id + " is not a consumer group (" +
			g.ProtocolType + ")."}
	}
	return classicGroup(g), nil
}

// classicGroup converts a group. Only the assignments of consumers are partitions.
func classicGroup(g *kmsg.DescribeGroupsResponseGroup) *GroupDescription {
	d := &GroupDescription{ID: g.Group, State: g.State, Assignor: g.Protocol}
	isConsumer := g.ProtocolType == "" || g.ProtocolType == "consumer"
	for _, m := range g.Members {
		member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		if m.InstanceID != nil {
			member.InstanceID = *m.InstanceID
		}
		var subscription kmsg.ConsumerMemberMetadata
		if isConsumer && subscription.ReadFrom(m.ProtocolMetadata) == nil {
			member.subscribed = subscription.Topics
		}
		var assignment kmsg.ConsumerMemberAssignment
		if isConsumer && len(m.MemberAssignment) > 0 && assignment.ReadFrom(m.MemberAssignment) == nil {
			for _, topic := range assignment.Topics {
				for _, p := range topic.Partitions {
					member.Assigned = append(member.Assigned, TopicPartition{topic.Topic, p})
				}
			}
		}
		d.Members = append(d.Members, member)
	}
	return d
}

// withCoordinator adds the broker that coordinates the group.
func (c *Client) withCoordinator(ctx context.Context, g *GroupDescription) (*GroupDescription, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = g.ID
	req.CoordinatorKeys = []string{g.ID}
	answer, err := c.Call(ctx, "findCoordinator", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.FindCoordinatorResponse)
	g.Coordinator = Node{ID: resp.NodeID, Host: resp.Host, Port: resp.Port}
	for _, k := range resp.Coordinators {
		g.Coordinator = Node{ID: k.NodeID, Host: k.Host, Port: k.Port}
	}
	return g, nil
}

// SortPartitions sorts by topic and partition.
func SortPartitions(all []TopicPartition) {
	slices.SortFunc(all, ComparePartitions)
}

// ComparePartitions compares by topic and then by partition.
func ComparePartitions(a, b TopicPartition) int {
	if a.Topic != b.Topic {
		if a.Topic < b.Topic {
			return -1
		}
		return 1
	}
	return int(a.Partition) - int(b.Partition)
}
