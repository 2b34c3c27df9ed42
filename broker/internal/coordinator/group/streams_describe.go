package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// StreamsGroupDescribe handles one group of a StreamsGroupDescribe request (89), with the
// description of its topology or without. The reply is a *kmsg.StreamsGroupDescribeResponseGroup.
func (m *Machine) StreamsGroupDescribe(
	now int64, token coordinator.Token, id string, description bool,
) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	resp := kmsg.NewStreamsGroupDescribeResponseGroup()
	resp.Group = id
	s.reply(token, &resp)
	g := m.groups[id]
	if g == nil || g.streams == nil || g.streams.topology == nil {
		message := fmt.Sprintf("Group %s not found.", id)
		if g != nil && g.streams == nil {
			message = fmt.Sprintf("Group %s is not a streams group.", id)
		}
		resp.ErrorCode = int16(protocol.GroupIDNotFound)
		resp.ErrorMessage = &message
		return s.effects
	}
	c := g.streams
	if description {
		resp.TopologyDescriptionStatus = descriptionMissing
		if c.description != nil && c.described == c.topology.epoch {
			resp.TopologyDescriptionStatus = descriptionAvailable
			resp.TopologyDescription = c.description
		}
	}
	resp.State = c.stateName()
	resp.Epoch = c.epoch
	resp.AssignmentEpoch = c.assignmentEpoch
	resp.AssignorName = &streamsAssignor
	subtopologies := c.topology.subtopologies
	if c.configured != nil && c.configured.ready() {
		subtopologies = c.configured.subtopologies
	}
	resp.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: c.topology.epoch}
	for i := range subtopologies {
		x := &subtopologies[i]
		resp.Topology.Subtopologies = append(resp.Topology.Subtopologies,
			kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
				SubtopologyID: x.id, SourceTopics: slices.Sorted(
					slices.Values(x.sources),
				), RepartitionSinkTopics: slices.Sorted(slices.Values(x.sinks)),
				StateChangelogTopics: describeTopics(
					x.changelogs,
				), RepartitionSourceTopics: describeTopics(
					x.repartitions,
				),
			})
	}
	for _, member := range c.members {
		resp.Members = append(resp.Members, c.describeMember(member))
	}
	sortAsKafka(resp.Members, func(groupMember *kmsg.StreamsGroupDescribeResponseGroupMember) string {
		return groupMember.MemberID
	})
	return s.effects
}

// streamsAssignor is the name of the only task assignor.
var streamsAssignor = "sticky"

func describeTopics(list []streamsTopic) []kmsg.TopicInfo {
	var out []kmsg.TopicInfo
	for _, t := range list {
		x := kmsg.TopicInfo{
			Topic:             t.name,
			NumPartitions:     t.partitions,
			ReplicationFactor: t.replicas,
		}
		for _, s := range t.settings {
			x.Configs = append(x.Configs, kmsg.TopicInfoConfig{Key: s.key, Value: s.value})
		}
		out = append(out, x)
	}
	slices.SortFunc(out, func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
	return out
}

func (c *streamsGroup) describeMember(
	m *streamsMember,
) kmsg.StreamsGroupDescribeResponseGroupMember {
	d := kmsg.NewStreamsGroupDescribeResponseGroupMember()
	d.MemberID = m.id
	d.MemberEpoch = m.epoch
	d.InstanceID = m.instanceID
	d.RackID = m.rackID
	d.ClientID = m.clientID
	d.ClientHost = m.clientHost
	d.TopologyEpoch = m.topologyEpoch
	d.ProcessID = m.process
	if m.endpoint.set {
		d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{
			Host: m.endpoint.host,
			Port: m.endpoint.port,
		}
	}
	for _, option := range m.tags {
		d.ClientTags = append(d.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{
			Key:   option.key,
			Value: option.value,
		})
	}
	d.TaskOffsets = taskOffsets(c.offsets[m.id].restored)
	d.TaskEndOffsets = taskOffsets(c.offsets[m.id].end)
	assignment := func(tasks streamsTasks) kmsg.StreamsAssignment {
		return kmsg.StreamsAssignment{
			ActiveTasks:  taskIDs(tasks[roleActive]),
			StandbyTasks: taskIDs(tasks[roleStandby]),
			WarmupTasks:  taskIDs(tasks[roleWarmup]),
		}
	}
	d.Assignment, d.TargetAssignment = assignment(m.assigned), assignment(c.targets[m.id])
	return d
}

func taskOffsets(m map[assignor.Task]int64) []kmsg.TaskOffset {
	var out []kmsg.TaskOffset
	for _, t := range slices.SortedFunc(maps.Keys(m), assignor.CompareTasks) {
		out = append(out, kmsg.TaskOffset{
			SubtopologyID: t.Subtopology,
			Partition:     t.Partition,
			Offset:        m[t],
		})
	}
	return out
}
