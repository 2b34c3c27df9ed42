package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// The members of a streams group (KIP-1071) run a Kafka Streams application together. The first
// member sends the topology of the application, which lists the topics that each subtopology reads
// and writes. From the topology, the coordinator computes the tasks and the missing internal
// topics. An assignor then distributes the tasks among the members. Epochs and targets work as in a
// consumer group. Each member also sends the id of its process, because only one member of a
// process can use the files of a task.
//
// streams_heartbeat.go has an operation from start to end. streams_topology.go has the topology of
// a request or record, and streams_topics.go finds its topics. streams_assign.go computes the
// target, and streams_reconcile.go moves a member to it. streams_leave.go removes members,
// streams_description.go keeps descriptions of topologies, and streams_replay.go applies the
// records.

// States of a member of a streams group.
const (
	streamsStable     int8 = 1
	streamsUnrevoked  int8 = 2 // must give up tasks, and has not confirmed it
	streamsUnreleased int8 = 3 // waits for tasks that other members must give up
)

// streamsMember is a member. It never changes: Replay replaces it.
type streamsMember struct {
	id                  string
	streamsMemberValue  // what the member has said
	streamsCurrentValue // its tasks
}

// newStreamsMember returns a member that has not joined yet.
func newStreamsMember(id string) *streamsMember {
	return &streamsMember{
		id:                  id,
		streamsMemberValue:  streamsMemberValue{rebalanceMs: -1, topologyEpoch: -1},
		streamsCurrentValue: streamsCurrentValue{state: streamsStable},
	}
}

func (m *streamsMember) memberID() string { return m.id }

func (m *streamsMember) isReconciled(epoch int32) bool {
	return m.state == streamsStable && m.epoch == epoch
}

// ownedTask is a task that a member has in a role. process is the process of that member, or
// anywhere to count the members of all processes.
type ownedTask struct {
	assignor.Task
	role     int
	anywhere bool
	process  string
}

// streamsOffsets has the offsets that a member reports for its tasks: how far the local state has
// restored the changelog topics, and where these topics end.
type streamsOffsets struct{ restored, end map[assignor.Task]int64 }

// streamsGroup is a group of the streams protocol. Except for the last fields it is hard state.
type streamsGroup struct {
	id string
	streamsMetadataValue
	assignmentEpoch int32
	assignedAt      int64
	emptySince      int64            // when the last member left, or 0
	topology        *streamsTopology // nil until the first member has joined
	memberList[*streamsMember]
	targets map[string]streamsTasks

	owners map[ownedTask]int32 // number of members with a task; Replay derives it

	// Soft state.
	configured     *configuredTopology
	checkedVersion int64 // version of the metadata for which configured was computed
	offsets        map[string]streamsOffsets
	shutdown       string // the member that requested a shutdown of the application, or ""
	endpointEpoch  int32  // increases when the partitions behind an endpoint change
	description    *kmsg.StreamsGroupDescribeResponseGroupTopologyDescription
}

func newStreamsGroup(id string) *streamsGroup {
	return &streamsGroup{
		id: id,
		streamsMetadataValue: streamsMetadataValue{
			epoch:     1,
			validated: -1,
			described: -1,
			rejected:  -1,
		},
		assignmentEpoch: 1,
		checkedVersion:  -1,
		targets:         map[string]streamsTasks{},
		owners:          map[ownedTask]int32{},
		offsets:         map[string]streamsOffsets{},
	}
}

func (c *streamsGroup) kind() string     { return "streams" }
func (c *streamsGroup) typeName() string { return "streams" }

func (c *streamsGroup) stateName() string {
	switch {
	case c.empty():
		return "Empty"
	case c.topology == nil || c.topology.epoch != c.validated:
		return "NotReady"
	case c.epoch > c.assignmentEpoch:
		return "Assigning"
	}
	for _, m := range c.members {
		if !m.isReconciled(c.assignmentEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// checkCommit accepts the commits of a member with its current epoch. With an older epoch, the
// member may only commit partitions of tasks that it has had since then.
func (c *streamsGroup) checkCommit(
	memberID string, instanceID *string, epoch int32, transactional bool, version int16,
) (partitionCheck, protocol.Code) {
	if epoch < 0 && c.empty() {
		return nil, protocol.None // commit by an administrator
	}
	if transactional && epoch == -1 && memberID == "" && instanceID == nil {
		return nil, protocol.None // producer without KIP-447
	}
	m := c.member(memberID)
	switch {
	case m == nil:
		return nil, protocol.UnknownMemberID
	case !transactional && version < 9:
		return nil, protocol.UnsupportedVersion
	case epoch == m.epoch:
		return nil, protocol.None
	case epoch > m.epoch || c.topology == nil:
		return nil, protocol.StaleMemberEpoch
	}
	return taskSince{c.topology, m, epoch}, protocol.None
}

// taskSince accepts the partitions of a task if the member got the task at this epoch or earlier.
type taskSince struct {
	topology *streamsTopology
	member   *streamsMember
	epoch    int32
}

func (a taskSince) checkPartition(topic string, _ protocol.UUID, partition int32) protocol.Code {
	id, ok := a.topology.sources[topic]
	if !ok {
		return protocol.StaleMemberEpoch
	}
	t := assignor.Task{Subtopology: id, Partition: partition}
	for i, list := range [2][]assignor.Task{
		a.member.assigned[roleActive], a.member.revoking[roleActive],
	} {
		if j, ok := slices.BinarySearchFunc(list, t, assignor.CompareTasks); ok {
			if since := [2][]int32{a.member.since, a.member.revokingSince}[i]; a.epoch >= since[j] {
				return protocol.None
			}
			return protocol.StaleMemberEpoch
		}
	}
	return protocol.StaleMemberEpoch
}

func (c *streamsGroup) checkFetch(memberID *string, epoch int32) protocol.Code {
	if memberID == nil {
		if epoch < 0 {
			return protocol.None
		}
		return protocol.UnknownMemberID
	}
	switch m := c.member(*memberID); {
	case m == nil:
		return protocol.UnknownMemberID
	case m.epoch != epoch:
		return protocol.StaleMemberEpoch
	}
	return protocol.None
}

func (c *streamsGroup) checkDelete() protocol.Code { return protocol.None }

// isSubscribed reports whether the application reads the topic. The topics of a group without
// members do not count.
func (c *streamsGroup) isSubscribed(topic string) bool {
	if c.empty() || c.topology == nil {
		return false
	}
	_, ok := c.topology.sources[topic]
	return ok
}

// expiresFrom makes the retention of each offset start at its commit, or when the last member left.
func (c *streamsGroup) expiresFrom() (since int64, byCommit, ok bool) {
	return c.emptySince, true, true
}

// deleteRecords writes the records that delete the group with its members.
func (c *streamsGroup) deleteRecords(s *step) {
	x := s.streamsStep(c)
	for _, m := range c.members {
		x.appendMember(typeStreamsCurrent, m.id, nil)
	}
	for _, id := range sortedKeys(c.targets) {
		x.appendMember(typeStreamsTargetMember, id, nil)
	}
	x.appendGroup(typeStreamsTarget, nil)
	for _, m := range c.members {
		x.appendMember(typeStreamsMember, m.id, nil)
		x.cancelMemberTimers(m.id)
	}
	x.appendGroup(typeStreamsMetadata, nil)
	x.appendGroup(typeStreamsTopology, nil)
	s.cancelTimer(timer(timerStreamsInitial, c.id, ""))
	delete(s.machine.delayedStreams, c.id)
	delete(s.machine.descriptionRequests, c.id)
}

// streamsStep is a step on a streams group.
type streamsStep struct {
	*step
	group *streamsGroup
}

func (s *step) streamsStep(c *streamsGroup) streamsStep { return streamsStep{s, c} }

// appendGroup writes a record of the group, or a tombstone if v is nil.
func (s streamsStep) appendGroup(kind int16, v valueEncoder) {
	s.writeGroupRecord(kind, s.group.id, v)
}

// appendMember writes a record of a member.
func (s streamsStep) appendMember(kind int16, member string, v valueEncoder) {
	s.writeMemberRecord(kind, s.group.id, member, v)
}
