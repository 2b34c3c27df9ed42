package group

import (
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// In the consumer protocol (KIP-848) the coordinator computes the assignment. The epoch of a group
// increases with each change of its members, subscriptions or topics. An assignor then computes a
// target for that epoch. Each member moves to its target with its heartbeats: it revokes partitions
// that it must give up, confirms that, and gets the partitions that other members have given up.
// The member epoch is the epoch of the last target that the member has reached.
//
// consumer_heartbeat.go has an operation from start to end. consumer_change.go applies a new
// subscription, consumer_assign.go computes the target, and consumer_reconcile.go moves a member to
// it. consumer_leave.go removes members, consumer_regex.go resolves regular expressions, and
// consumer_replay.go applies the records. consumer_classic.go serves members that use the classic
// protocol. consumer_upgrade.go and consumer_downgrade.go convert a group from one protocol to the
// other.

// States of a member (MemberState).
const (
	memberStable     int8 = 0
	memberUnrevoked  int8 = 1 // must revoke partitions, and has not confirmed it
	memberUnreleased int8 = 2 // waits for partitions that other members must revoke
)

// Special values of the member epoch in requests and records.
const (
	epochJoin        int32 = 0
	epochLeave       int32 = -1
	epochStaticLeave int32 = -2 // a static member that will return with its instance id
)

// consumerMember is a member. It never changes: Replay replaces it.
type consumerMember struct {
	id                   string
	epoch, previousEpoch int32
	state                int8
	consumerMemberValue  // topics are sorted and shared, regex is not nil
	assigned             []topicPartitions
	revoking             []topicPartitions // partitions that the member may still read
}

var noRegex = ""

// newConsumerMember returns a member without a subscription.
func newConsumerMember(id string) *consumerMember {
	return &consumerMember{
		id:                  id,
		previousEpoch:       -1,
		consumerMemberValue: consumerMemberValue{rebalanceMs: -1, regex: &noRegex},
	}
}

func (m *consumerMember) memberID() string { return m.id }

func (m *consumerMember) isReconciled(epoch int32) bool {
	return m.state == memberStable && m.epoch == epoch
}

// partitionID identifies a partition by topic id.
type partitionID struct {
	topic     protocol.UUID
	partition int32
}

// subscribers counts the subscriptions to a topic: members that name it, and regular expressions
// that match it.
type subscribers struct{ names, regexes int32 }

// resolvedRegex has the topics that a regular expression matches.
type resolvedRegex struct {
	topics        []string // sorted
	version, when int64
}

// consumerGroup is a group of the consumer protocol. Except for the last fields it is hard state.
type consumerGroup struct {
	id              string
	epoch           int32
	metadataHash    int64
	assignmentEpoch int32
	assignedAt      int64
	emptySince      int64 // when the last member left, or 0
	memberList[*consumerMember]
	targets        map[string]assignor.Assignment
	resolved       map[string]resolvedRegex
	legacyMetadata bool // whether a record of type 4 exists

	// Replay derives these fields from the ones above.
	votes            map[string]int32 // number of members by requested assignor
	topics           map[string]subscribers
	regexes          map[string]int32 // number of members by regular expression
	classicMembers   int
	classicProtocols map[string]int32 // number of classic members by protocol
	// The number of members that have the partition, or must still revoke it. It is at most 1,
	// unless the log is damaged.
	owners map[partitionID]int32

	// Soft state.
	checkedVersion int64 // version of the metadata that metadataHash was compared with
	// joinTimers has the members with a timerConsumerJoin.
	joinTimers map[string]struct{}
}

func newConsumerGroup(id string) *consumerGroup {
	return &consumerGroup{
		id:              id,
		epoch:           1,
		assignmentEpoch: 1,
		checkedVersion:  -1,
		targets:         map[string]assignor.Assignment{},
		topics:          map[string]subscribers{},
		owners:          map[partitionID]int32{},
	}
}

func (c *consumerGroup) kind() string     { return "consumer" }
func (c *consumerGroup) typeName() string { return consumerType }

func (c *consumerGroup) stateName() string {
	switch {
	case len(c.members) == 0:
		return "Empty"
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
// member may only commit partitions that it has had since then (KIP-1251).
func (c *consumerGroup) checkCommit(
	memberID string, instanceID *string, epoch int32, transactional bool, version int16,
) (partitionCheck, protocol.Code) {
	if epoch < 0 && len(c.members) == 0 {
		return nil, protocol.None // commit by an administrator
	}
	if transactional && epoch == -1 && memberID == "" && instanceID == nil {
		return nil, protocol.None // producer without KIP-447
	}
	m := c.member(memberID)
	switch {
	case m == nil:
		return nil, protocol.UnknownMemberID
	case !transactional && m.classic == nil && version < 9:
		return nil, protocol.UnsupportedVersion
	case epoch == m.epoch:
		return nil, protocol.None
	case epoch > m.epoch:
		return nil, m.staleEpochCode()
	}
	return assignedSince{m, epoch}, protocol.None
}

// staleEpochCode returns the error for a member with a wrong epoch.
func (m *consumerMember) staleEpochCode() protocol.Code {
	if m.classic != nil {
		return protocol.IllegalGeneration
	}
	return protocol.StaleMemberEpoch
}

// assignedSince accepts a partition if the member got it at this epoch or earlier.
type assignedSince struct {
	member *consumerMember
	epoch  int32
}

func (a assignedSince) checkPartition(
	topic string, id protocol.UUID, partition int32,
) protocol.Code {
	for _, list := range [2][]topicPartitions{a.member.assigned, a.member.revoking} {
		if i, ok := findTopic(list, id); ok {
			if j, ok := slices.BinarySearch(list[i].partitions, partition); ok &&
				a.epoch >= list[i].epochs[j] {
				return protocol.None
			} else if ok {
				return a.member.staleEpochCode()
			}
		}
	}
	return a.member.staleEpochCode()
}

func (c *consumerGroup) checkFetch(memberID *string, epoch int32) protocol.Code {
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
		return m.staleEpochCode()
	}
	return protocol.None
}

func (c *consumerGroup) checkDelete() protocol.Code { return protocol.None }

func (c *consumerGroup) isSubscribed(topic string) bool {
	_, ok := c.topics[topic]
	return ok
}

// expiresFrom makes the retention of each offset start at its commit, or when the last member left.
func (c *consumerGroup) expiresFrom() (since int64, byCommit, ok bool) {
	return c.emptySince, true, true
}

func (c *consumerGroup) deleteRecords(s *step) { c.deleteAllRecords(s.consumerStep(c), "", "") }

// deleteAllRecords writes the records that delete the group with its members. If the operation has
// replaced the member replaced by heir, it deletes the records of heir.
func (c *consumerGroup) deleteAllRecords(s consumerStep, replaced, heir string) {
	currentID := func(id string) string {
		if heir != "" && id == replaced {
			return heir
		}
		return id
	}
	for _, m := range c.members {
		s.appendMember(typeConsumerCurrent, currentID(m.id), nil)
	}
	// An heir has a target, even if the replaced member had none.
	for _, m := range c.members {
		s.appendMember(typeConsumerTargetMember, currentID(m.id), nil)
	}
	for _, id := range sortedKeys(c.targets) {
		if c.member(id) == nil {
			s.appendMember(typeConsumerTargetMember, id, nil)
		}
	}
	s.appendGroup(typeConsumerTarget, nil)
	for _, m := range c.members {
		s.appendMember(typeConsumerMember, currentID(m.id), nil)
		s.cancelMemberTimers(m.id)
	}
	for _, regex := range sortedKeys(c.resolved) {
		s.appendMember(typeConsumerRegex, regex, nil)
	}
	s.appendGroup(typeConsumerPartition, nil)
	s.appendGroup(typeConsumerMetadata, nil)
}

func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
