package group

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// Differs from Kafka: a share group uses a partition's existing state if that has a newer epoch than the group, as after
// the loss of its coordinator's log.

// AnyNode is the Node of a coordinator.Send to the share coordinator. The partitions of a request
// may have coordinators on several brokers. The runtime finds these brokers, and joins their
// responses.
const AnyNode int32 = -1

// shareRequest identifies a request to the share coordinator. If a client's request caused it,
// alter, drop or end is the client's response, which waits for the share coordinator.
type shareRequest struct {
	group           string
	resets          int               // Machine.resets when a heartbeat caused the request
	token           coordinator.Token // the client's request that waits; 0 if there is none
	alterResponse   *kmsg.AlterShareGroupOffsetsResponse
	offsetsResponse *kmsg.DeleteShareGroupOffsetsResponse
	groupResponse   *kmsg.DeleteGroupsResponseGroup
}

func findShareTopic(list []shareTopic, id protocol.UUID) (int, bool) {
	return slices.BinarySearchFunc(list, id, func(t shareTopic, id protocol.UUID) int {
		return bytes.Compare(t.id[:], id[:])
	})
}

// withShareTopic returns a copy of the list with more partitions of one topic.
func withShareTopic(list []shareTopic, t shareTopic) []shareTopic {
	i, ok := findShareTopic(list, t.id)
	if !ok {
		return slices.Insert(slices.Clone(list), i, t)
	}
	list = slices.Clone(list)
	all := slices.Concat(list[i].partitions, t.partitions)
	slices.Sort(all)
	list[i] = shareTopic{t.id, t.name, slices.Compact(all)}
	return list
}

// withoutShareTopic returns the list without some partitions of one topic. If partitions is nil, it
// removes the whole topic.
func withoutShareTopic(list []shareTopic, id protocol.UUID, partitions []int32) []shareTopic {
	i, ok := findShareTopic(list, id)
	if !ok {
		return list
	}
	list = slices.Clone(list)
	left := slices.DeleteFunc(slices.Clone(list[i].partitions), func(p int32) bool {
		return slices.Contains(partitions, p)
	})
	if partitions == nil || len(left) == 0 {
		return slices.Delete(list, i, i+1)
	}
	list[i].partitions = left
	return list
}

// initializePartitions asks the share coordinator to create the state of subscribed partitions that
// have no state yet. The member's response does not wait for that. When the state exists, the next
// heartbeat of any member starts an epoch in which these partitions are assigned.
func (o *shareChange) initializePartitions() {
	c := o.group
	same := func(_, _ int32) bool { return true } // only the names matter
	if c.completeVersion == o.machine.metadata.Version() &&
		maps.EqualFunc(o.topics, c.topics, same) {
		return
	}
	if o.machine.pendingDeletes[c.id] > 0 {
		return // the share coordinator could delete the new state
	}
	asked := o.machine.initializeSent[c.id]
	state := c.state
	waits := false
	q := kmsg.NewPtrInitializeShareGroupStateRequest()
	q.GroupID = c.id
	for _, name := range sortedKeys(o.topics) {
		id, ok := o.machine.metadata.TopicID(name)
		if !ok {
			continue
		}
		have := make([]bool, o.machine.metadata.Partitions(name))
		mark := func(list []shareTopic) (known bool) {
			i, ok := findShareTopic(list, id)
			if ok {
				for _, p := range list[i].partitions {
					if int(p) < len(have) {
						have[p] = true
					}
				}
			}
			return ok
		}
		start := int64(-1)
		if mark(c.state.initialized) || c.state.survivedReset {
			start = 0 // partitions that were added to the topic, or created after a reset, are read from the start
		}
		if at, ok := asked[id]; ok && o.now-at < int64(o.machine.cfg.ShareRetryMs) {
			if c.state.survivedReset { // a request from before the reset must not arrive after the next one
				waits = true
				continue
			}
			waits = mark(c.state.initializing) || waits
		}
		topic := kmsg.NewInitializeShareGroupStateRequestTopic()
		topic.TopicID = id
		for p, done := range have {
			if !done {
				part := kmsg.NewInitializeShareGroupStateRequestTopicPartition()
				part.Partition = int32(p)
				part.StateEpoch = o.epoch
				part.StartOffset = start
				topic.Partitions = append(topic.Partitions, part)
			}
		}
		if len(topic.Partitions) > 0 {
			q.Topics = append(q.Topics, topic)
			state.markInitializing(topic, name)
		}
	}
	if len(q.Topics) == 0 {
		if !waits {
			c.completeVersion = o.machine.metadata.Version()
		}
		return
	}
	o.sendInitialize(&state, q, &shareRequest{group: c.id, resets: o.machine.resets})
}

// markInitializing adds the partitions of a request to those that are being initialized. Their
// topic is no longer being deleted.
func (v *shareStateValue) markInitializing(
	t kmsg.InitializeShareGroupStateRequestTopic, name string,
) {
	x := shareTopic{id: t.TopicID, name: name}
	for i := range t.Partitions {
		x.partitions = append(x.partitions, t.Partitions[i].Partition)
	}
	v.initializing = withShareTopic(v.initializing, x)
	v.deleting = withoutShareTopic(v.deleting, t.TopicID, nil)
}

// sendInitialize records that the partitions are being initialized, and sends the request to the
// share coordinator.
func (s shareStep) sendInitialize(
	state *shareStateValue, q *kmsg.InitializeShareGroupStateRequest, ask *shareRequest,
) {
	s.appendGroup(typeShareState, state)
	asked := s.machine.initializeSent[s.group.id]
	if asked == nil {
		asked = map[protocol.UUID]int64{}
		s.machine.initializeSent[s.group.id] = asked
	}
	for i := range q.Topics {
		asked[q.Topics[i].TopicID] = s.now
	}
	s.effects.Sends = append(s.effects.Sends, coordinator.Send{
		Key:     ask,
		Node:    AnyNode,
		Request: q,
		Expires: ask.alterResponse != nil,
	})
}

// Answered handles the response of the share coordinator.
func (m *Machine) Answered(now int64, key, answer any, err error) coordinator.Effects {
	s := m.startStep(now)
	ask := key.(*shareRequest)
	if ask.offsetsResponse != nil || ask.groupResponse != nil {
		m.pendingDeletes[ask.group]--
		if m.pendingDeletes[ask.group] <= 0 {
			delete(m.pendingDeletes, ask.group)
		}
	}
	g := m.groups[ask.group]
	if g == nil || g.share == nil || err != nil {
		s.effects.Report = true // there may be too few replicas to commit anything
		code := protocol.GroupIDNotFound
		if err != nil {
			code = protocol.CoordinatorNotAvailable
		}
		s.failShareRequest(ask, int16(code))
		return s.effects
	}
	c := s.shareStep(g.share)
	switch resp := answer.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		c.handleInitialized(ask, resp)
	case *kmsg.DeleteShareGroupStateResponse:
		if ask.groupResponse != nil {
			c.handleStateDeleted(g, ask, resp)
		} else {
			c.handleOffsetsDeleted(ask, resp)
		}
	}
	return s.effects
}

// failShareRequest sends an error to the client whose request caused ask. The group was deleted in
// the meantime, or the share coordinator did not answer.
func (s *step) failShareRequest(ask *shareRequest, code int16) {
	switch {
	case ask.alterResponse != nil:
		ask.alterResponse.ErrorCode = code
		s.reply(ask.token, ask.alterResponse)
	case ask.offsetsResponse != nil:
		ask.offsetsResponse.ErrorCode = code
		s.reply(ask.token, ask.offsetsResponse)
	case ask.groupResponse != nil:
		ask.groupResponse.ErrorCode = code
		s.reply(ask.token, ask.groupResponse)
	}
}

// handleInitialized records which partitions now have a state. A later heartbeat tries the
// partitions with an error again.
func (s shareStep) handleInitialized(
	ask *shareRequest, resp *kmsg.InitializeShareGroupStateResponse,
) {
	state := s.group.state
	// A request from before a reset may have created a state that the reset has removed, or one that
	// starts by share.auto.offset.reset. The next heartbeat replaces it.
	outdated := state.survivedReset && ask.alterResponse == nil && ask.resets != s.machine.resets
	for i := range resp.Topics {
		r := &resp.Topics[i]
		done, all := shareTopic{id: r.TopicID}, []int32{}
		for j := range r.Partitions {
			p := &r.Partitions[j]
			all = append(all, p.Partition)
			// A newer state exists if this coordinator has lost the group, whose epochs then begin again.
			if p.ErrorCode == 0 || p.ErrorCode == int16(protocol.FencedStateEpoch) && ask.alterResponse == nil {
				done.partitions = append(done.partitions, p.Partition)
			}
			if ask.alterResponse != nil && p.ErrorCode != 0 {
				setAlterError(ask.alterResponse, r.TopicID, p.Partition, p.ErrorCode,
					p.ErrorMessage)
			}
		}
		// As in Kafka, a new topic is initialized as a whole. Otherwise its other partitions would
		// later be taken for added ones, which are read from the start. Until then the topic stays
		// in initializing, so that deleting the group deletes the state that exists.
		if _, known := findShareTopic(state.initialized, r.TopicID); outdated ||
			!known && ask.alterResponse == nil && len(done.partitions) < len(all) {
			delete(s.machine.initializeSent[s.group.id], r.TopicID)
			continue
		}
		name, ok := s.machine.metadata.TopicName(r.TopicID)
		done.name = name
		if ok && len(done.partitions) > 0 {
			state.initialized = withShareTopic(state.initialized, done)
		}
		state.initializing = withoutShareTopic(state.initializing, r.TopicID, all)
		delete(s.machine.initializeSent[s.group.id], r.TopicID)
	}
	if len(s.machine.initializeSent[s.group.id]) == 0 {
		delete(s.machine.initializeSent, s.group.id)
	}
	s.appendGroup(typeShareState, &state)
	if ask.alterResponse != nil {
		s.reply(ask.token, ask.alterResponse)
	}
}

func setAlterError(
	resp *kmsg.AlterShareGroupOffsetsResponse, id protocol.UUID, partition int32, code int16,
	message *string,
) {
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.TopicID == id {
			for j := range t.Partitions {
				if p := &t.Partitions[j]; p.Partition == partition {
					p.ErrorCode, p.ErrorMessage = code, message
				}
			}
		}
	}
}
