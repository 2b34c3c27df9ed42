package group

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// setTopology stores the topology of the first member. All other members must send the same
// topology.
func (o *streamsChange) setTopology() *refusal {
	o.topology = o.group.topology
	if o.request.Topology != nil {
		v := topologyOf(o.request.Topology)
		switch {
		case o.topology == nil:
			o.topology = v
			o.appendGroup(typeStreamsTopology, v)
		case o.topology.epoch <= v.epoch && !o.topology.equal(v):
			return refuse(protocol.InvalidRequest, "Topology updates are not supported yet.")
		}
	}
	if o.topology == nil {
		return refuseWithoutMessage()
	}
	if t := o.group.topology; t != nil && o.next.topologyEpoch < t.epoch {
		o.addStatus(statusStaleTopology,
			"The member's topology epoch "+strconv.Itoa(int(o.next.topologyEpoch))+
				" is behind the group's topology epoch "+strconv.Itoa(int(t.epoch))+".")
	}
	return nil
}

// configureTopics looks up the topics of the topology, if the metadata or the topology has changed.
func (o *streamsChange) configureTopics() *refusal {
	c := o.group
	o.configured, o.metadataHash = c.configured, c.metadataHash
	if o.configured == nil || c.checkedVersion != o.machine.metadata.Version() {
		if o.metadataHash = o.machine.metadataHash(
			uniqueNames(o.topology.topics),
		); o.metadataHash != c.metadataHash {
			o.configured, o.changed = nil, true
		}
	}
	if o.configured == nil {
		found, err := configureTopology(o.topology, o.machine.metadata)
		if err != nil {
			return err
		}
		o.configured = found
	}
	if !o.configured.ready() {
		return nil
	}
	if owned := o.reportedTasks(); owned != nil {
		for _, list := range owned {
			for _, t := range list {
				n, ok := o.configured.tasks[t.Subtopology]
				if !ok {
					return refuse(protocol.InvalidRequest,
						"Subtopology %s does not exist in the topology.", t.Subtopology)
				}
				if t.Partition < 0 || t.Partition >= n {
					return refuse(protocol.InvalidRequest,
						"Task %d for subtopology %s is invalid. Number of tasks for this "+
							"subtopology: %d", t.Partition, t.Subtopology, n)
				}
			}
		}
	}
	return nil
}

// uniqueNames yields each name once.
func uniqueNames(names func(func(string) bool)) func(func(string) bool) {
	seen := map[string]struct{}{}
	for name := range names {
		seen[name] = struct{}{}
	}
	return maps.Keys(seen)
}

// validatedEpoch returns the epoch of the topology if all its topics exist, and -1 otherwise.
func (o *streamsChange) validatedEpoch() int32 {
	if o.configured.ready() {
		return o.topology.epoch
	}
	return -1
}

// startEpoch starts a new epoch if the group needs a new target. When the first member joins, bump
// also starts the initial rebalance delay, so that more members can join before the first target.
func (o *streamsChange) startEpoch() {
	c := o.group
	settings := o.cfg.assignmentSettings()
	o.epoch = c.epoch
	if o.changed || o.validatedEpoch() != c.validated || !slices.Equal(settings, c.settings) {
		o.epoch++
		v := streamsMetadataValue{
			epoch:        o.epoch,
			metadataHash: o.metadataHash,
			validated:    o.validatedEpoch(),
			settings:     settings,
			described:    c.described,
			rejected:     c.rejected,
		}
		o.appendGroup(typeStreamsMetadata, &v)
	}
	if c.empty() && !o.isDelayed() {
		o.delay = int64(o.cfg.InitialDelayMs)
	}
}

// assignmentSettings returns the settings that the assignment depends on.
func (c *StreamsConfig) assignmentSettings() []streamsOption {
	list := []streamsOption{{"num.standby.replicas", strconv.Itoa(int(c.Standbys))}}
	if len(c.RackTags) > 0 {
		list = append(list, streamsOption{
			"rack.aware.assignment.tags", strings.Join(c.RackTags, ","),
		})
	}
	return list
}

// isDelayed reports whether the initial rebalance delay is still running.
func (o *streamsChange) isDelayed() bool {
	_, ok := o.machine.delayedStreams[o.group.id]
	return ok || o.delay > 0
}

// assignIfDue computes a new target if the epoch of the group has increased, and if
// streams.assignment.interval.ms has passed since the last one. It returns the target of the
// member.
func (o *streamsChange) assignIfDue() (epoch int32, target streamsTasks) {
	c := o.group
	if o.isDelayed() {
		o.addStatus(statusDelayed,
			"Assignment delayed due to the configured initial rebalance delay.")
		return c.assignmentEpoch, target
	}
	if c.assignmentEpoch >= o.epoch {
		return c.assignmentEpoch, c.targets[o.oldID()]
	}
	if interval := int64(o.cfg.AssignmentMs); c.assignedAt != 0 && interval != 0 &&
		isRecent(o.now, c.assignedAt, interval) {
		o.addStatus(statusDelayed, "Assignment delayed due to the configured assignment interval.")
		return c.assignmentEpoch, c.targets[o.oldID()]
	}
	members := slices.Clone(c.members)
	if o.replaced != nil {
		members = slices.DeleteFunc(members, func(m *streamsMember) bool { return m == o.replaced })
	}
	if i, ok := slices.BinarySearchFunc(members, o.next.id, func(m *streamsMember, id string) int {
		return strings.Compare(m.id, id)
	}); ok {
		members[i] = o.next
	} else {
		members = slices.Insert(members, i, o.next)
	}
	return o.epoch, o.assignTasks(members, o.configured, o.epoch, o)
}

// oldID returns the id that the member had before the request, because a static member can return
// with a new id.
func (o *streamsChange) oldID() string {
	if o.replaced != nil {
		return o.replaced.id
	}
	return o.next.id
}

// assignTasks computes the targets of all members for an epoch. If a heartbeat causes that, o is
// the heartbeat, and assignTasks returns the target of its member.
func (s streamsStep) assignTasks(
	members []*streamsMember, found *configuredTopology, epoch int32, o *streamsChange,
) (target streamsTasks) {
	group := s.group
	spec := assignor.StreamsSpec{
		Standbys: int(s.machine.cfg.Group(group.id).Streams.Standbys),
		Members:  make([]assignor.StreamsMember, len(members)),
	}
	for i, m := range members {
		spec.Members[i] = assignor.StreamsMember{Process: m.process,
			Offsets: group.offsets[m.id].restored,
			Tasks: assignor.Tasks{
				Active:  m.assigned[roleActive],
				Standby: m.assigned[roleStandby],
			}}
		if o != nil && m == o.next {
			spec.Members[i].Offsets = o.offsets.restored
		}
	}
	if found.ready() {
		for i := range found.subtopologies {
			x := &found.subtopologies[i]
			spec.Subtopologies = append(spec.Subtopologies, assignor.Subtopology{
				ID:       x.id,
				Tasks:    found.tasks[x.id],
				Stateful: len(x.changelogs) > 0,
			})
		}
	}
	for i, out := range assignor.Sticky(spec) {
		tasks := streamsTasks{roleActive: out.Active, roleStandby: out.Standby}
		old := members[i].id
		if o != nil && members[i] == o.next {
			target = tasks
			old = o.oldID()
		}
		if was, ok := group.targets[old]; !ok || !was.equal(&tasks) {
			s.appendMember(typeStreamsTargetMember, members[i].id, &streamsTargetValue{tasks})
		}
	}
	s.appendGroup(typeStreamsTarget, &consumerTargetValue{epoch: epoch, timestamp: s.now})
	return target
}

// streamsDelayExpired computes the first target after the initial delay.
func (s *step) streamsDelayExpired(g *group, id string) {
	delete(s.machine.delayedStreams, id)
	if g == nil || g.streams == nil {
		return
	}
	if c := g.streams; !c.empty() && c.epoch > c.assignmentEpoch && c.configured != nil {
		s.streamsStep(c).assignTasks(c.members, c.configured, c.epoch, nil)
	}
}

// streamsExpired handles a timer of a streams group.
func (s *step) streamsExpired(g *group, k coordinator.TimerKey) {
	if k.Kind == timerStreamsInitial {
		s.streamsDelayExpired(g, k.Name)
		return
	}
	if g == nil || g.streams == nil {
		return
	}
	c := g.streams
	m := c.member(k.Part)
	if m == nil || k.Kind == timerStreamsRebalance && m.state != streamsUnrevoked {
		return
	}
	s.streamsStep(c).fenceMember(m, timeoutCause(k.Kind == timerStreamsSession))
}
