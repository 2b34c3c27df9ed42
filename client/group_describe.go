package client

import (
	"cmp"
	"context"
	"maps"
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
	groups, err := c.DescribeGroups(ctx, []string{id})
	return groups[id], err
}

// DescribeGroups is DescribeGroup for several groups, by id. They share their requests, and it fails
// if one of them does.
func (c *Client) DescribeGroups(ctx context.Context, ids []string) (map[string]*GroupDescription, error) {
	groups, failures := map[string]*GroupDescription{}, map[string]error{}
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = ids
	answer, err := c.CallCoordinator(ctx, "describeConsumerGroups", req, func(r kmsg.Response) int16 {
		for _, g := range r.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			if moved(protocol.Code(g.ErrorCode)) {
				return g.ErrorCode
			}
		}
		return 0
	})
	if err == nil {
		for _, g := range answer.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			if failures[g.Group] = Failure(g.ErrorCode, g.ErrorMessage); g.ErrorCode == 0 {
				groups[g.Group] = consumerGroup(&g)
			}
		}
	}
	var classic []string
	for _, id := range ids {
		switch err := cmp.Or(err, failures[id]); {
		case groups[id] != nil:
		case err == nil || Is(err, protocol.GroupIDNotFound) || Is(err, protocol.UnsupportedVersion):
			classic = append(classic, id)
		default:
			return nil, err
		}
	}
	described, err := c.describeClassic(ctx, classic)
	if err != nil {
		return nil, err
	}
	for _, id := range classic {
		err := classicFailure(described[id])
		if Is(err, protocol.GroupIDNotFound) && Is(failures[id], protocol.GroupIDNotFound) {
			return nil, failures[id]
		}
		if err != nil {
			return nil, err
		}
		groups[id] = classicGroup(described[id])
	}
	if err := c.addCoordinators(ctx, groups); err != nil {
		return nil, err
	}
	return groups, nil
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

// describeClassic returns the responses for groups of the classic protocol, by id.
func (c *Client) describeClassic(ctx context.Context, ids []string) (map[string]*kmsg.DescribeGroupsResponseGroup, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = ids
	answer, err := c.CallCoordinator(ctx, "describeConsumerGroups", req, func(r kmsg.Response) int16 {
		for _, g := range r.(*kmsg.DescribeGroupsResponse).Groups {
			if moved(protocol.Code(g.ErrorCode)) {
				return g.ErrorCode
			}
		}
		return 0
	})
	if err != nil {
		return nil, err
	}
	byID := map[string]*kmsg.DescribeGroupsResponseGroup{}
	for _, g := range answer.(*kmsg.DescribeGroupsResponse).Groups {
		byID[g.Group] = &g
	}
	return byID, nil
}

// classicFailure returns why a response does not describe a consumer group. g can be nil.
func classicFailure(g *kmsg.DescribeGroupsResponseGroup) error {
	switch {
	case g == nil:
		return Failure(int16(protocol.GroupIDNotFound), nil)
	case g.ErrorCode != 0:
		return Failure(g.ErrorCode, g.ErrorMessage)
	case g.ProtocolType != "" && g.ProtocolType != "consumer":
		return &Exception{Class: illegalArgument, Message: "GroupId " + g.Group + " is not a consumer group (" +
			g.ProtocolType + ")."}
	}
	return nil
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
	if err := c.addCoordinators(ctx, map[string]*GroupDescription{g.ID: g}); err != nil {
		return nil, err
	}
	return g, nil
}

// addCoordinators adds the brokers that coordinate the groups.
func (c *Client) addCoordinators(ctx context.Context, groups map[string]*GroupDescription) error {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKeys = slices.Collect(maps.Keys(groups)) // kgo converts the list for old brokers
	answer, err := c.Call(ctx, "findCoordinator", req)
	if err != nil {
		return err
	}
	for _, k := range answer.(*kmsg.FindCoordinatorResponse).Coordinators {
		if g := groups[k.Key]; g != nil {
			g.Coordinator = Node{ID: k.NodeID, Host: k.Host, Port: k.Port}
		}
	}
	return nil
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
