package group

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// ConsumerGroupDescribe handles one group of a ConsumerGroupDescribe request (69). The reply is a
// *kmsg.ConsumerGroupDescribeResponseGroup.
func (m *Machine) ConsumerGroupDescribe(
	now int64, t coordinator.Token, id string,
) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	resp := kmsg.NewConsumerGroupDescribeResponseGroup()
	resp.Group = id
	g := m.groups[id]
	switch {
	case g == nil:
		message := fmt.Sprintf("Group %s not found.", id)
		resp.ErrorCode = int16(protocol.GroupIDNotFound)
		resp.ErrorMessage = &message
	case g.consumer == nil:
		message := fmt.Sprintf("Group %s is not a consumer group.", id)
		resp.ErrorCode = int16(protocol.GroupIDNotFound)
		resp.ErrorMessage = &message
	default:
		c := g.consumer
		resp.State = c.stateName()
		resp.Epoch = c.epoch
		resp.AssignmentEpoch = c.assignmentEpoch
		cs := s.consumerStep(c)
		resp.AssignorName = cs.preferredAssignor(c.votes)
		for _, member := range c.members {
			resp.Members = append(resp.Members, cs.describeMember(member))
		}
		sortAsKafka(resp.Members, func(m *kmsg.ConsumerGroupDescribeResponseGroupMember) string {
			return m.MemberID
		})
	}
	s.reply(t, &resp)
	return s.effects
}

func (s consumerStep) describeMember(
	m *consumerMember,
) kmsg.ConsumerGroupDescribeResponseGroupMember {
	d := kmsg.NewConsumerGroupDescribeResponseGroupMember()
	d.MemberID = m.id
	d.InstanceID = m.instanceID
	d.RackID = m.rackID
	d.MemberEpoch = m.epoch
	d.ClientID, d.ClientHost = m.clientID, m.clientHost
	d.SubscribedTopics = slices.Clone(m.topics)
	d.SubscribedTopicRegex = m.regex
	d.MemberType = 1
	if m.classic != nil {
		d.MemberType = 0
	}
	d.Assignment = s.describeAssignment(heldPartitions(m))
	d.TargetAssignment = s.describeAssignment(fromAssignment(s.group.targets[m.id]))
	return d
}

// heldPartitions returns the partitions that a member may read. They include those that it must
// revoke, until it confirms that.
func heldPartitions(m *consumerMember) []topicPartitions {
	if len(m.revoking) == 0 {
		return m.assigned
	}
	var all []ownedPartition
	for _, list := range [2][]topicPartitions{m.assigned, m.revoking} {
		for _, tp := range list {
			all = appendOwned(all, tp)
		}
	}
	slices.SortStableFunc(all, compareOwned)
	return groupByTopic(all)
}

func (s consumerStep) describeAssignment(list []topicPartitions) kmsg.Assignment {
	var a kmsg.Assignment
	for _, tp := range list {
		if name, ok := s.machine.metadata.TopicName(tp.topic); ok {
			a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{
				TopicID: tp.topic, Topic: name, Partitions: slices.Clone(tp.partitions),
			})
		}
	}
	return a
}
