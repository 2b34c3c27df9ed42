package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// SharePartitions returns the partitions of a share group whose state is initialized, for a
// DescribeShareGroupOffsets request (90). The reply is a
// []kmsg.DescribeShareGroupOffsetsRequestGroupTopic.
func (m *Machine) SharePartitions(now int64, token coordinator.Token, id string) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	list := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{}
	if g := m.groups[id]; g != nil && g.share != nil {
		for _, topic := range g.share.state.initialized {
			if name, ok := m.metadata.TopicName(topic.id); ok {
				list = append(list, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{
					Topic:      name,
					Partitions: slices.Clone(topic.partitions),
				})
			}
		}
	}
	s.reply(token, list)
	return s.effects
}

// ShareGroupDescribe handles one group of a ShareGroupDescribe request (77). The reply is a
// *kmsg.ShareGroupDescribeResponseGroup.
func (m *Machine) ShareGroupDescribe(now int64, t coordinator.Token, id string) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	resp := kmsg.NewShareGroupDescribeResponseGroup()
	resp.GroupID = id
	s.reply(t, &resp)
	c, err := m.findShareGroup(id)
	if err != nil {
		resp.ErrorCode = int16(err.code)
		resp.ErrorMessage = &err.message
		return s.effects
	}
	resp.GroupState = c.stateName()
	resp.GroupEpoch = c.epoch
	resp.AssignmentEpoch = c.assignmentEpoch
	resp.Assignor = m.cfg.ShareAssignors[0]
	for _, x := range c.members {
		d := kmsg.NewShareGroupDescribeResponseGroupMember()
		d.MemberID = x.id
		d.RackID = x.rackID
		d.MemberEpoch = x.epoch
		d.ClientID = x.clientID
		d.ClientHost = x.clientHost
		d.SubscribedTopicNames = slices.Clone(x.topics)
		for _, tp := range x.assigned {
			if name, ok := m.metadata.TopicName(tp.Topic); ok {
				d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
						TopicID: tp.Topic, Topic: name, Partitions: slices.Clone(tp.Partitions),
					})
			}
		}
		resp.Members = append(resp.Members, d)
	}
	sortAsKafka(resp.Members, func(member *kmsg.ShareGroupDescribeResponseGroupMember) string {
		return member.MemberID
	})
	return s.effects
}

// findShareGroup returns a share group that exists.
func (m *Machine) findShareGroup(id string) (*shareGroup, *refusal) {
	g := m.groups[id]
	switch {
	case g == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s not found.", id)
	case g.share == nil:
		return nil, refuse(protocol.GroupIDNotFound, "Group %s is not a share group.", id)
	}
	return g.share, nil
}

// AlterShareGroupOffsets handles an AlterShareGroupOffsets request (91). The reply is a
// *kmsg.AlterShareGroupOffsetsResponse, which is sent when the share coordinator has the offsets.
func (m *Machine) AlterShareGroupOffsets(
	now int64, token coordinator.Token, r *kmsg.AlterShareGroupOffsetsRequest,
) coordinator.Effects {
	step := m.startStep(now)
	resp := r.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse)
	group := newShareGroup(r.GroupID)
	code := protocol.None
	if g := m.groups[r.GroupID]; g != nil && g.share == nil {
		code = protocol.GroupIDNotFound
	} else if g != nil {
		group = g.share
		code = g.share.checkDeleteGroup()
		if code == protocol.None && m.pendingDeletes[r.GroupID] > 0 {
			code = protocol.CoordinatorLoadInProgress // the deletion could remove the new offsets
		}
	}
	if code != protocol.None {
		message := code.Message()
		if code == protocol.GroupIDNotFound {
			message = "Group " + r.GroupID + " is not a share group."
		}
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = &message
		step.reply(token, resp)
		return step.effects
	}
	for i := range r.Topics {
		if slices.ContainsFunc(r.Topics[i].Partitions,
			func(partition kmsg.AlterShareGroupOffsetsRequestTopicPartition) bool {
				return partition.Partition < 0
			}) {
			// Kafka's code
			message := "The partition id cannot be a negative number."
			resp.ErrorCode = int16(protocol.UnknownServerError)
			resp.ErrorMessage = &message
			step.reply(token, resp)
			return step.effects
		}
	}
	state := group.state
	q := kmsg.NewPtrInitializeShareGroupStateRequest()
	q.GroupID = r.GroupID
	for i := range r.Topics {
		out, ask := m.alterShareTopic(&r.Topics[i], group.epoch)
		resp.Topics = append(resp.Topics, out)
		if len(ask.Partitions) > 0 {
			q.Topics = append(q.Topics, ask)
			state.markInitializing(ask, out.Topic)
		}
	}
	if len(q.Topics) == 0 {
		step.reply(token, resp)
		return step.effects
	}
	step.shareStep(group).sendInitialize(&state, q, &shareRequest{
		group:         r.GroupID,
		token:         token,
		alterResponse: resp,
	})
	return step.effects
}

// alterShareTopic checks which partitions of a topic exist. It returns the response for the topic,
// and the request to the share coordinator for the existing partitions.
func (m *Machine) alterShareTopic(
	t *kmsg.AlterShareGroupOffsetsRequestTopic, epoch int32,
) (kmsg.AlterShareGroupOffsetsResponseTopic, kmsg.InitializeShareGroupStateRequestTopic) {
	id, _ := m.metadata.TopicID(t.Topic)
	out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: id}
	ask := kmsg.InitializeShareGroupStateRequestTopic{TopicID: id}
	n := m.metadata.Partitions(t.Topic)
	for _, p := range t.Partitions {
		x := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
		if p.Partition < n {
			ask.Partitions = append(ask.Partitions,
				kmsg.InitializeShareGroupStateRequestTopicPartition{
					Partition: p.Partition, StateEpoch: epoch, StartOffset: p.StartOffset,
				})
		} else {
			message := protocol.UnknownTopicOrPartition.Message()
			x.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			x.ErrorMessage = &message
		}
		out.Partitions = append(out.Partitions, x)
	}
	return out, ask
}

// DeleteShareGroupOffsets handles a DeleteShareGroupOffsets request (92). The reply is a
// *kmsg.DeleteShareGroupOffsetsResponse, which is sent when the share coordinator has deleted the
// offsets.
func (m *Machine) DeleteShareGroupOffsets(
	now int64, token coordinator.Token, r *kmsg.DeleteShareGroupOffsetsRequest,
) coordinator.Effects {
	s := m.startStep(now)
	resp := r.ResponseKind().(*kmsg.DeleteShareGroupOffsetsResponse)
	group, err := m.findShareGroup(r.GroupID)
	if err == nil && !group.empty() {
		err = &refusal{protocol.NonEmptyGroup, protocol.NonEmptyGroup.Message()}
	}
	if err != nil {
		resp.ErrorCode = int16(err.code)
		resp.ErrorMessage = &err.message
		s.reply(token, resp)
		return s.effects
	}
	state := group.state
	q := kmsg.NewPtrDeleteShareGroupStateRequest()
	q.GroupID = r.GroupID
	// Repeated topics are ignored. Otherwise a short request could cause a very long one to the
	// share coordinator.
	seen := make(map[string]bool, len(r.Topics))
	for i := range r.Topics {
		name := r.Topics[i].Topic
		if seen[name] {
			continue
		}
		seen[name] = true
		id, exists := m.metadata.TopicID(name)
		partitions := state.deletablePartitions(id, m.metadata.Partitions(name))
		if !exists || partitions == nil {
			message := protocol.UnknownTopicOrPartition.Message()
			if exists {
				message = "There is no offset information to delete."
			}
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{
				Topic:        name,
				ErrorCode:    int16(protocol.UnknownTopicOrPartition),
				ErrorMessage: &message,
			})
			continue
		}
		state.markDeleting(q, shareTopic{id, name, partitions})
	}
	if len(q.Topics) == 0 {
		s.reply(token, resp)
		return s.effects
	}
	state.survivedReset = false // offsets are deleted so that share.auto.offset.reset applies again
	s.shareStep(group).sendDelete(&state, q, &shareRequest{
		group:           r.GroupID,
		token:           token,
		offsetsResponse: resp,
	})
	return s.effects
}

// deletablePartitions returns the partitions of a topic whose state can be deleted. These are the
// initialized partitions, or all partitions if an earlier deletion did not complete.
func (v *shareStateValue) deletablePartitions(id protocol.UUID, all int32) []int32 {
	if i, ok := findShareTopic(v.initialized, id); ok {
		return v.initialized[i].partitions
	}
	if _, ok := findShareTopic(v.deleting, id); ok {
		list := make([]int32, all)
		for p := range list {
			list[p] = int32(p)
		}
		return list
	}
	return nil
}

// markDeleting adds a topic to a request to delete state, and records that its state is being
// deleted.
func (v *shareStateValue) markDeleting(q *kmsg.DeleteShareGroupStateRequest, t shareTopic) {
	x := kmsg.DeleteShareGroupStateRequestTopic{TopicID: t.id}
	for _, p := range t.partitions {
		x.Partitions = append(x.Partitions, kmsg.DeleteShareGroupStateRequestTopicPartition{
			Partition: p,
		})
	}
	q.Topics = append(q.Topics, x)
	v.initialized = withoutShareTopic(v.initialized, t.id, nil)
	v.deleting = withShareTopic(v.deleting, shareTopic{id: t.id, name: t.name})
}

func (s shareStep) sendDelete(
	state *shareStateValue, q *kmsg.DeleteShareGroupStateRequest, ask *shareRequest,
) {
	s.appendGroup(typeShareState, state)
	s.machine.pendingDeletes[s.group.id]++
	s.effects.Sends = append(s.effects.Sends, coordinator.Send{
		Key:     ask,
		Node:    AnyNode,
		Request: q,
		Expires: true,
	})
}

// firstError returns the first error of a topic's partitions.
func firstError(t *kmsg.DeleteShareGroupStateResponseTopic) int16 {
	for i := range t.Partitions {
		if code := t.Partitions[i].ErrorCode; code != 0 {
			return code
		}
	}
	return 0
}

// handleOffsetsDeleted answers a DeleteShareGroupOffsets request after the share coordinator has
// answered.
func (s shareStep) handleOffsetsDeleted(
	ask *shareRequest, resp *kmsg.DeleteShareGroupStateResponse,
) {
	state := s.group.state
	done := make([]kmsg.DeleteShareGroupOffsetsResponseTopic, 0,
		len(resp.Topics)+len(ask.offsetsResponse.Topics))
	for i := range resp.Topics {
		t := &resp.Topics[i]
		name, _ := s.machine.metadata.TopicName(t.TopicID)
		x := kmsg.DeleteShareGroupOffsetsResponseTopic{
			Topic:     name,
			TopicID:   t.TopicID,
			ErrorCode: firstError(t),
		}
		if x.ErrorCode == 0 {
			state.deleting = withoutShareTopic(state.deleting, t.TopicID, nil)
		} else {
			message := protocol.Code(x.ErrorCode).Message()
			x.ErrorMessage = &message
		}
		done = append(done, x)
	}
	ask.offsetsResponse.Topics = append(done, ask.offsetsResponse.Topics...)
	s.appendGroup(typeShareState, &state)
	s.reply(ask.token, ask.offsetsResponse)
}

// deleteShareState starts to delete a share group without members. It first asks the share
// coordinator to delete the state of the group. It returns false if the group has no such state, so
// that the caller can delete the group at once.
func (s shareStep) deleteShareState(
	t coordinator.Token, resp *kmsg.DeleteGroupsResponseGroup,
) bool {
	state := s.group.state
	q := kmsg.NewPtrDeleteShareGroupStateRequest()
	q.GroupID = s.group.id
	for _, x := range s.group.state.initializing {
		state.initialized = withShareTopic(state.initialized, x)
	}
	state.initializing = nil
	for _, x := range slices.Concat(state.initialized, state.deleting) {
		if name, ok := s.machine.metadata.TopicName(x.id); ok {
			state.markDeleting(q, shareTopic{
				x.id, name, state.deletablePartitions(x.id, s.machine.metadata.Partitions(name)),
			})
		}
	}
	if len(q.Topics) == 0 {
		return false
	}
	s.sendDelete(&state, q, &shareRequest{group: s.group.id, token: t, groupResponse: resp})
	return true
}

// handleStateDeleted deletes the group after the share coordinator has answered. It does not delete
// the group if the state of a partition could not be deleted, or if a member has joined in the
// meantime.
func (s shareStep) handleStateDeleted(
	g *group, ask *shareRequest, resp *kmsg.DeleteShareGroupStateResponse,
) {
	code := int16(s.group.checkDeleteGroup())
	for i := range resp.Topics {
		if code == 0 {
			code = firstError(&resp.Topics[i])
		}
	}
	ask.groupResponse.ErrorCode = code
	if code == 0 {
		s.deleteAllOffsets(g)
		s.deleteGroup(g)
		delete(s.machine.initializeSent, g.id)
	}
	s.reply(ask.token, ask.groupResponse)
}

// forgetShareTopics removes deleted topics from the lists of a share group.
func (s shareStep) forgetShareTopics(topics []DeletedTopic) {
	state := s.group.state
	changed := false
	for _, t := range topics {
		for _, list := range [3]*[]shareTopic{
			&state.initializing, &state.initialized, &state.deleting,
		} {
			if _, ok := findShareTopic(*list, t.ID); ok {
				*list, changed = withoutShareTopic(*list, t.ID, nil), true
			}
		}
	}
	if changed {
		s.appendGroup(typeShareState, &state)
	}
}
