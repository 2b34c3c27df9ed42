package group

import (
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// A share group (KIP-932) has epochs and target assignments like a consumer group. Several members
// can have the same partition. So a member never waits for other members to revoke partitions: it
// gets its whole target with its next heartbeat.
//
// The share coordinator stores the offsets of the group. The machine assigns a partition only after
// the share coordinator has initialized the state of that partition. It sends requests to the share
// coordinator with a coordinator.Send, and one record (type 15) lists the partitions that are
// initialized, being initialized or being deleted.
//
// share_heartbeat.go has an operation from start to end, share_init.go initializes and deletes the
// state of partitions, share_offsets.go serves the admin operations, and share_replay.go applies
// the records.

// shareMember is a member. It never changes: Replay replaces it.
type shareMember struct {
	id                   string
	epoch, previousEpoch int32
	state                int8
	shareMemberValue     // topics are sorted
	assigned             assignor.Assignment
}

func newShareMember(id string) *shareMember { return &shareMember{id: id, previousEpoch: -1} }

func (m *shareMember) memberID() string { return m.id }

// shareTopic lists partitions of one topic whose state in the share coordinator is initialized or
// being initialized. For a topic whose state is being deleted, the list is empty.
type shareTopic struct {
	id         protocol.UUID
	name       string
	partitions []int32 // sorted
}

// shareGroup is a group of the share protocol. Except for the last fields it is hard state.
type shareGroup struct {
	id              string
	epoch           int32
	metadataHash    int64
	assignmentEpoch int32
	assignedAt      int64
	memberList[*shareMember]
	targets  map[string]assignor.Assignment
	state    shareStateValue // sorted by topic id
	hasState bool            // whether a record of type 15 exists

	topics map[string]int32 // number of members by subscribed topic; Replay derives it

	// Soft state.
	checkedVersion int64 // version of the metadata that metadataHash was compared with
	allAssigned    bool  // whether the targets have all initialized partitions
	// completeVersion is the last version of the metadata in which all subscribed partitions are
	// initialized.
	completeVersion int64
}

func newShareGroup(id string) *shareGroup {
	return &shareGroup{
		id:              id,
		epoch:           1,
		assignmentEpoch: 1,
		checkedVersion:  -1,
		completeVersion: -1,
		targets:         map[string]assignor.Assignment{},
		topics:          map[string]int32{},
	}
}

func (c *shareGroup) kind() string     { return "share" }
func (c *shareGroup) typeName() string { return "share" }

func (c *shareGroup) stateName() string {
	if c.empty() {
		return "Empty"
	}
	return "Stable"
}

// A share group has no committed offsets in this coordinator. As in Kafka, OffsetFetch finds none, without an error.

func (c *shareGroup) checkCommit(
	string, *string, int32, bool, int16,
) (partitionCheck, protocol.Code) {
	return nil, protocol.GroupIDNotFound
}
func (c *shareGroup) checkFetch(*string, int32) protocol.Code { return protocol.None }
func (c *shareGroup) checkDelete() protocol.Code {
	return protocol.GroupIDNotFound
}
func (c *shareGroup) isSubscribed(topic string) bool                { return c.topics[topic] > 0 }
func (c *shareGroup) expiresFrom() (since int64, byCommit, ok bool) { return 0, false, false }

// deleteRecords writes the records that delete the group with its members.
func (c *shareGroup) deleteRecords(s *step) {
	x := s.shareStep(c)
	for _, m := range c.members {
		x.appendMember(typeShareCurrent, m.id, nil)
	}
	for _, id := range sortedKeys(c.targets) {
		x.appendMember(typeShareTargetMember, id, nil)
	}
	x.appendGroup(typeShareTarget, nil)
	for _, m := range c.members {
		x.appendMember(typeShareMember, m.id, nil)
		s.cancelTimer(timer(timerShareSession, c.id, m.id))
	}
	x.appendGroup(typeShareState, nil)
	x.appendGroup(typeShareMetadata, nil)
}

// shareStep is a step on a share group.
type shareStep struct {
	*step
	group *shareGroup
}

func (s *step) shareStep(c *shareGroup) shareStep { return shareStep{s, c} }

// appendGroup writes a record of the group, or a tombstone if v is nil.
func (s shareStep) appendGroup(kind int16, v valueEncoder) {
	s.writeGroupRecord(kind, s.group.id, v)
}

// appendMember writes a record of a member.
func (s shareStep) appendMember(kind int16, member string, v valueEncoder) {
	s.writeMemberRecord(kind, s.group.id, member, v)
}
