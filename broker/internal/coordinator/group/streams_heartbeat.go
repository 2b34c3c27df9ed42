package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// StreamsHeartbeat is the reply to a heartbeat of a streams group.
type StreamsHeartbeat struct {
	Response *kmsg.StreamsGroupHeartbeatResponse
	// Missing lists the internal topics that the broker must create.
	Missing []kmsg.CreateTopicsRequestTopic
}

// StreamsGroupHeartbeat handles a StreamsGroupHeartbeat request (88). The reply is a
// *StreamsHeartbeat.
func (m *Machine) StreamsGroupHeartbeat(
	now int64, t coordinator.Token, c Client, r *kmsg.StreamsGroupHeartbeatRequest,
) coordinator.Effects {
	s := m.startMemberStep(now, r.Group, r.MemberID)
	reply, err := s.streamsHeartbeat(c, r)
	if err != nil {
		s.undoEffects()
		resp := newStreamsResponse(r)
		resp.ErrorCode = int16(err.code)
		if err.message != "" {
			resp.ErrorMessage = &err.message
		}
		reply = &StreamsHeartbeat{Response: resp}
	}
	s.reply(t, reply)
	return s.effects
}

func newStreamsResponse(r *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Version = r.Version
	resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	return resp
}

func (s *step) streamsHeartbeat(
	client Client, r *kmsg.StreamsGroupHeartbeatRequest,
) (*StreamsHeartbeat, *refusal) {
	if err := checkStreamsHeartbeat(r); err != nil {
		return nil, err
	}
	if r.MemberEpoch < 0 {
		return s.streamsLeave(r)
	}
	o := &streamsChange{request: r}
	if err := o.openMember(s); err != nil {
		return nil, err
	}
	o.updateMember(client)
	if err := o.setTopology(); err != nil {
		return nil, err
	}
	if err := o.configureTopics(); err != nil {
		return nil, err
	}
	if err := o.readOffsets(); err != nil {
		return nil, err
	}
	o.startEpoch()
	epoch, target := o.assignIfDue()
	if err := o.reconcileMember(epoch, target); err != nil {
		return nil, err
	}
	reply, err := o.buildResponse()
	if err != nil {
		return nil, err
	}
	o.applySideEffects()
	return reply, nil
}

// streamsChange is the heartbeat of one member while it is handled. It has the group before the
// request, and the member before and after the request.
type streamsChange struct {
	streamsStep
	request    *kmsg.StreamsGroupHeartbeatRequest
	cfg        StreamsConfig
	oldClassic *classicGroup // the empty classic group that this operation replaces, or nil

	old, next    *streamsMember
	replaced     *streamsMember // the static member that it replaces, or nil
	topology     *streamsTopology
	configured   *configuredTopology
	metadataHash int64 // of the metadata of the topics
	epoch        int32 // epoch of the group after this operation
	changed      bool  // whether the group needs a new target
	delay        int64 // initial rebalance delay that starts with this operation, or 0
	offsets      streamsOffsets
	statuses     []kmsg.StreamsGroupHeartbeatResponseStatus
}

// applySideEffects applies the effects that must not occur if the request is refused.
func (o *streamsChange) applySideEffects() {
	c := o.group
	if o.epoch > c.epoch {
		cause, member := changeCause(o.next.identity(), o.request.MemberEpoch == epochJoin, false,
			o.metadataHash != c.metadataHash || o.validatedEpoch() != c.validated)
		o.noteChange(c.id, o.epoch, cause, member, nil)
	}
	if o.oldClassic != nil {
		o.classicStep(o.oldClassic).cancelTimers()
	}
	c.configured = o.configured
	c.checkedVersion = o.machine.metadata.Version()
	if o.replaced != nil {
		delete(c.offsets, o.replaced.id)
	}
	if o.offsets.restored != nil || o.offsets.end != nil {
		c.offsets[o.next.id] = o.offsets
	}
	if o.delay > 0 {
		o.machine.delayedStreams[c.id] = struct{}{}
		o.setTimer(timer(timerStreamsInitial, c.id, ""), o.now+o.delay)
	}
	o.setTimer(timer(timerStreamsSession, c.id, o.next.id), o.now+int64(o.cfg.SessionMs))
}

func (o *streamsChange) addStatus(code int8, detail string) {
	o.statuses = append(o.statuses, kmsg.StreamsGroupHeartbeatResponseStatus{
		StatusCode:   code,
		StatusDetail: detail,
	})
}

// checkStreamsHeartbeat checks the fields that do not depend on a group.
func checkStreamsHeartbeat(r *kmsg.StreamsGroupHeartbeatRequest) *refusal {
	invalid := func(message string) *refusal { return &refusal{protocol.InvalidRequest, message} }
	if r.Topology != nil {
		for i := range r.Topology.Subtopologies {
			if len(r.Topology.Subtopologies[i].SourceTopicRegex) > 0 {
				return invalid("Regular expressions for source topics are not supported yet.")
			}
		}
	}
	join := r.MemberEpoch == epochJoin
	noTasks := func(list []kmsg.TaskIDs) bool { return list != nil && len(list) == 0 }
	switch {
	case blank(r.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(r.Group):
		return invalid("GroupId can't be empty.")
	case r.InstanceID != nil && blank(*r.InstanceID):
		return invalid("InstanceId can't be empty.")
	case r.RackID != nil && blank(*r.RackID):
		return invalid("RackId can't be empty.")
	case join && r.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case join && !noTasks(r.ActiveTasks):
		return invalid("ActiveTasks must be empty when (re-)joining.")
	case join && !noTasks(r.StandbyTasks):
		return invalid("StandbyTasks must be empty when (re-)joining.")
	case join && !noTasks(r.WarmupTasks):
		return invalid("WarmupTasks must be empty when (re-)joining.")
	case join && r.Topology == nil:
		return invalid("Topology must be non-null when (re-)joining.")
	case join:
		return checkChangelogs(r.Topology)
	case r.MemberEpoch == epochStaticLeave && r.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case r.MemberEpoch < epochStaticLeave:
		return invalid(fmt.Sprintf("MemberEpoch is %d, but must be greater than or equal to -2.",
			r.MemberEpoch))
	case (r.ActiveTasks == nil) != (r.StandbyTasks == nil) ||
		(r.ActiveTasks == nil) != (r.WarmupTasks == nil):
		return invalid("If one task-type is non-null, all must be non-null.")
	case r.Topology != nil:
		return invalid("Topology can only be provided when (re-)joining.")
	}
	return nil
}

func checkChangelogs(v *kmsg.StreamsGroupHeartbeatRequestTopology) *refusal {
	ids := map[string]struct{}{}
	for i := range v.Subtopologies {
		x := &v.Subtopologies[i]
		for _, t := range x.StateChangelogTopics {
			if t.NumPartitions != 0 {
				return invalidTopology(fmt.Sprintf("Changelog topic %s must have an undefined "+
					"partition count, but it is set to %d.", t.Topic, t.NumPartitions))
			}
		}
		ids[x.SubtopologyID] = struct{}{}
	}
	if len(ids) < len(v.Subtopologies) || v.Epoch < 0 {
		return refuseWithoutMessage()
	}
	return nil
}

// openMember finds the group and the member. It creates them if the member joins.
func (o *streamsChange) openMember(s *step) *refusal {
	r := o.request
	join := r.MemberEpoch == epochJoin
	switch g := s.machine.groups[r.Group]; {
	case g != nil && g.streams != nil:
		o.streamsStep = s.streamsStep(g.streams)
	case !join && s.machine.dropped[r.Group]:
		return refuseDropped(r.Group)
	case g == nil && !join:
		return refuse(protocol.GroupIDNotFound, "Streams group %s not found.", r.Group)
	case !join, g != nil && g.protocol() != nil && (g.classic == nil || !g.classic.empty()):
		return refuse(protocol.GroupIDNotFound, "Group %s is not a streams group.", r.Group)
	default:
		o.streamsStep = s.streamsStep(newStreamsGroup(r.Group))
		if g != nil && g.metadata != nil {
			s.deleteClassic(r.Group)
		}
		if g != nil {
			o.oldClassic = g.classic // empty, but may have timers
		}
	}
	o.cfg = s.machine.cfg.Group(r.Group).Streams
	static := o.group.staticMember(r.InstanceID)
	if most := int(s.machine.cfg.StreamsMaxSize); join && static == nil &&
		len(o.group.members) >= most && o.group.member(r.MemberID) == nil {
		return refuse(protocol.GroupMaxSizeReached,
			"The streams group has reached its maximum capacity of %d members.", most)
	}
	if r.InstanceID != nil {
		return o.openStatic(static, join)
	}
	if o.old = o.group.member(r.MemberID); o.old == nil {
		if !join {
			return refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
				r.MemberID, r.Group)
		}
		o.old = newStreamsMember(r.MemberID)
	}
	return o.checkEpoch()
}

func (o *streamsChange) openStatic(there *streamsMember, join bool) *refusal {
	id := o.request.MemberID
	instance := *o.request.InstanceID
	switch {
	case join && there == nil:
		if o.old = o.group.member(id); o.old == nil {
			o.old = newStreamsMember(id)
		}
		return nil
	case join && there.id == id && there.epoch != epochStaticLeave:
		// The member repeats its own join, after a lost response or after it was fenced.
	case join && there.epoch != epochStaticLeave:
		return refuse(protocol.UnreleasedInstanceID,
			"Static member %s with instance id %s cannot join the group because the instance "+
				"id is owned by %s member.",
			id, instance, there.id)
	case join:
		heir := *there
		heir.id = id
		heir.epoch = 0
		heir.previousEpoch = 0
		for _, kind := range [3]int16{
			typeStreamsCurrent, typeStreamsTargetMember, typeStreamsMember,
		} {
			o.appendMember(kind, there.id, nil)
		}
		o.appendMember(typeStreamsMember, id, &heir.streamsMemberValue)
		o.appendMember(typeStreamsTargetMember, id, &streamsTargetValue{o.group.targets[there.id]})
		o.appendMember(typeStreamsCurrent, id, &heir.streamsCurrentValue)
		o.old = &heir
		if there.id != id {
			o.replaced = there
			o.cancelMemberTimers(there.id)
		}
		return nil
	case there == nil:
		return refuse(protocol.UnknownMemberID, "Instance id %s is unknown.", instance)
	case there.id != id:
		return refuse(protocol.FencedInstanceID,
			"Static member %s with instance id %s was fenced by member %s.", id, instance, there.id)
	}
	o.old = there
	return o.checkEpoch()
}

// checkEpoch refuses a member with a wrong epoch. It accepts the previous epoch from a member that
// did not receive the response with the new epoch.
func (o *streamsChange) checkEpoch() *refusal {
	epoch := o.request.MemberEpoch
	m := o.old
	switch {
	case epoch == epochJoin:
	case epoch > m.epoch:
		return refuse(protocol.FencedMemberEpoch,
			"The streams group member has a greater member epoch (%d) than the one known by the "+
				"group coordinator (%d). The member must abandon all its partitions and rejoin.",
			epoch, m.epoch)
	case epoch < m.epoch:
		if owned := o.reportedTasks(); epoch != m.previousEpoch || owned == nil ||
			!m.assigned.hasAll(owned) {
			return refuse(protocol.FencedMemberEpoch,
				"The streams group member has a smaller member epoch (%d) than the one known "+
					"by the group coordinator (%d). The member must abandon all its partitions "+
					"and rejoin.", epoch, m.epoch)
		}
	}
	return nil
}

// reportedTasks returns the tasks that the member reports as its own, or nil if it reports none.
func (o *streamsChange) reportedTasks() *streamsTasks {
	if r := o.request; r.ActiveTasks != nil && r.StandbyTasks != nil && r.WarmupTasks != nil {
		return &streamsTasks{
			fromTaskIDs(r.ActiveTasks), fromTaskIDs(r.StandbyTasks), fromTaskIDs(r.WarmupTasks),
		}
	}
	return nil
}

// updateMember applies the fields of the request to the member. Missing fields do not change.
func (o *streamsChange) updateMember(client Client) {
	next := *o.old
	r := o.request
	next.clientID, next.clientHost = client.ID, client.Host
	if r.InstanceID != nil {
		next.instanceID = r.InstanceID
	}
	if r.RackID != nil {
		next.rackID = r.RackID
	}
	if r.RebalanceTimeoutMillis != -1 {
		next.rebalanceMs = r.RebalanceTimeoutMillis
	}
	if r.Topology != nil {
		next.topologyEpoch = r.Topology.Epoch
	}
	if r.ProcessID != nil {
		next.process = *r.ProcessID
	}
	if r.ClientTags != nil {
		next.tags = nil
		for _, t := range r.ClientTags {
			next.tags = append(next.tags, streamsOption{t.Key, t.Value})
		}
		next.tags = sortedOptions(next.tags)
	}
	if r.UserEndpoint != nil {
		next.endpoint = streamsEndpoint{true, r.UserEndpoint.Host, r.UserEndpoint.Port}
	} else if r.MemberEpoch == epochJoin {
		next.endpoint = streamsEndpoint{}
	}
	a := &o.old.streamsMemberValue
	b := &next.streamsMemberValue
	relevant := a.topologyEpoch != b.topologyEpoch || !equalText(a.rackID, b.rackID) ||
		!slices.Equal(a.tags, b.tags) || a.process != b.process
	o.next = &next
	if relevant || a.clientID != b.clientID || a.clientHost != b.clientHost ||
		a.rebalanceMs != b.rebalanceMs ||
		a.endpoint != b.endpoint || !equalText(a.instanceID, b.instanceID) {
		o.appendMember(typeStreamsMember, next.id, b)
		o.changed = r.InstanceID == nil || relevant
	}
}

// readOffsets finds the task offsets that the member reports, or has reported earlier. The assignor
// prefers members with up-to-date state.
func (o *streamsChange) readOffsets() *refusal {
	r := o.request
	o.offsets = o.group.offsets[o.next.id]
	for i, list := range [2][]kmsg.TaskOffset{r.TaskOffsets, r.TaskEndOffsets} {
		if list == nil {
			continue
		}
		offsets := make(map[assignor.Task]int64, len(list))
		for _, x := range list {
			t := assignor.Task{Subtopology: x.SubtopologyID, Partition: x.Partition}
			if _, ok := offsets[t]; ok {
				return refuse(protocol.InvalidRequest,
					"Task offsets contain a duplicate entry for subtopology %s and partition %d.",
					t.Subtopology, t.Partition)
			}
			offsets[t] = x.Offset
		}
		*[2]*map[assignor.Task]int64{&o.offsets.restored, &o.offsets.end}[i] = offsets
	}
	return nil
}

// buildResponse builds the response.
func (o *streamsChange) buildResponse() (*StreamsHeartbeat, *refusal) {
	c := o.group
	next := o.next
	r := o.request
	if r.ShutdownApplication && c.shutdown == "" {
		c.shutdown = next.id
	}
	resp := newStreamsResponse(r)
	resp.MemberID, resp.MemberEpoch = next.id, next.epoch
	resp.HeartbeatIntervalMillis = o.cfg.HeartbeatMs
	resp.TaskOffsetIntervalMillis = o.cfg.TaskOffsetMs
	resp.AcceptableRecoveryLag = o.cfg.RecoveryLag
	moved := !o.old.assigned.equal(&next.assigned) || !slices.Equal(o.old.since, next.since)
	if r.MemberEpoch == epochJoin || moved {
		resp.ActiveTasks = taskIDs(next.assigned[0])
		resp.StandbyTasks = taskIDs(next.assigned[1])
		resp.WarmupTasks = taskIDs(next.assigned[2])
	}
	if o.old.endpoint != next.endpoint || moved && next.endpoint.set {
		c.endpointEpoch++
	}
	if c.endpointEpoch != r.EndpointInformationEpoch {
		if !o.knowsEndpoints() {
			return nil, refuseWithoutMessage()
		}
		resp.PartitionsByUserEndpoint = o.partitionsByEndpoint()
	}
	if o.machine.groups[c.id] != nil {
		resp.EndpointInformationEpoch = c.endpointEpoch
	}
	reply := &StreamsHeartbeat{Response: resp}
	if p := o.configured.problem; p != nil {
		reply.Missing = slices.Clone(o.configured.missing)
		o.statuses = append(o.statuses, *p)
	}
	if c.shutdown != "" {
		o.addStatus(statusShutdown,
			"Streams group member "+c.shutdown+" encountered a fatal error and requested a "+
				"shutdown for the entire application.")
	}
	if missing := o.missingTags(); r.Version >= 1 && len(missing) > 0 {
		o.addStatus(statusMissingTags,
			"Missing required client tags for rack-aware standby assignment: ["+
				strings.Join(missing, ", ")+
				"]. Configure them via 'client.tag.<tagKey>' in your Streams config.")
	}
	resp.Status = append(resp.Status, o.statuses...)
	resp.TopologyDescriptionRequired = o.wantsDescription()
	return reply, nil
}

func (o *streamsChange) missingTags() (missing []string) {
	for _, tag := range o.cfg.RackTags {
		if !slices.ContainsFunc(o.next.tags, func(t streamsOption) bool { return t.key == tag }) {
			missing = append(missing, tag)
		}
	}
	return missing
}

// withEndpoints yields the members that have an endpoint. The member that sent the request comes
// last.
func (o *streamsChange) withEndpoints(yield func(*streamsMember) bool) {
	for _, m := range o.group.members {
		if m.id != o.next.id && m != o.replaced && m.endpoint.set && !yield(m) {
			return
		}
	}
	if o.next.endpoint.set {
		yield(o.next)
	}
}

// knowsEndpoints reports whether the response can list the partitions behind each endpoint. As in
// Kafka, the heartbeat fails if it must list them while source topics are missing, while their
// numbers of partitions do not match, or while a member has tasks that read a missing topic.
func (o *streamsChange) knowsEndpoints() bool {
	for m := range o.withEndpoints {
		if o.configured.subtopologies == nil {
			return false
		}
		for _, tasks := range m.assigned {
			for _, t := range tasks {
				x := o.topology.subtopology(t.Subtopology)
				if x == nil {
					return false
				}
				for topic := range x.inputs {
					if o.machine.metadata.Partitions(topic) == 0 {
						return false
					}
				}
			}
		}
	}
	return true
}

// endpointPartitions lists the partitions whose records can be queried at an endpoint.
type endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint

// partitionsByEndpoint returns the partitions whose records can be queried at each endpoint.
func (o *streamsChange) partitionsByEndpoint() []endpointPartitions {
	out := []endpointPartitions{}
	for m := range o.withEndpoints {
		var e endpointPartitions
		e.UserEndpoint.Host, e.UserEndpoint.Port = m.endpoint.host, m.endpoint.port
		for topic, partitions := range o.readPartitions(m.assigned[roleActive]) {
			e.ActivePartitions = append(e.ActivePartitions,
				kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{
					Topic:      topic,
					Partitions: partitions,
				})
		}
		copies := streamsTasks{slices.Clone(m.assigned[roleStandby])}
		for _, t := range m.assigned[roleWarmup] {
			copies.addTask(0, t)
		}
		for topic, partitions := range o.readPartitions(copies[0]) {
			e.StandbyPartitions = append(e.StandbyPartitions,
				kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{
					Topic:      topic,
					Partitions: partitions,
				})
		}
		out = append(out, e)
	}
	return out
}

// readPartitions yields the partitions that the tasks read, by topic.
func (o *streamsChange) readPartitions(
	tasks []assignor.Task,
) func(yield func(string, []int32) bool) {
	return func(yield func(string, []int32) bool) {
		for _, part := range bySubtopology(tasks) {
			x := o.topology.subtopology(part[0].Subtopology)
			if x == nil {
				continue
			}
			for topic := range x.inputs {
				var partitions []int32
				for _, t := range part {
					if t.Partition < o.machine.metadata.Partitions(topic) {
						partitions = append(partitions, t.Partition)
					}
				}
				if len(partitions) > 0 && !yield(topic, partitions) {
					return
				}
			}
		}
	}
}
